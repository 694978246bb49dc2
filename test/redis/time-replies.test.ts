/** rsmq names its messages by TIME, and delivers them in the order of these names. */

import { expect, it } from 'vitest';
import { embedded } from './push/peers.js';

it('TIME grows from call to call within one millisecond', async () => {
  const { client, env } = await embedded();
  const nowMs = env.clock.nowMs();
  const replies = await client.ask(...Array<string>(500).fill('TIME'));
  const times = Array.from(
    replies.matchAll(/(\d+) (\d+)/g),
    ([, seconds, rest]) => Number(seconds) * 1e6 + Number(rest),
  );
  expect(times).toHaveLength(500);
  expect(times).toEqual([...new Set(times)].sort((a, b) => a - b));
  expect(new Set(times.map((time) => Math.floor(time / 1000)))).toEqual(new Set([nowMs]));
});
