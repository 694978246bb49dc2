import { expect, it } from 'vitest';
import { CallContext, CANCELLED } from '../../../../src/library/client/routing/call-context.js';
import { LockResolver } from '../../../../src/library/client/routing/lock-resolver.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';
import { utf8 } from '../../../support/utf8.js';

it('a call that shares a lock resolution finishes it if its owner is cancelled', async () => {
  const contextOf = (deadlineMs: number) => new CallContext({ clock: new SimClock() }, 'scan', deadlineMs);
  let steps = 0;
  const resolver = new LockResolver(() =>
    steps++ === 0 ? Promise.reject(CANCELLED) : Promise.resolve({ state: 'committed', commitTs: 9 }),
  );
  const key = utf8('k');
  const lock = { key, transaction: { startTs: 5, primary: { key } } } as Parameters<LockResolver['resolve']>[0];
  const [owner, other] = [1, 2].map((deadlineMs) => resolver.resolve(lock, contextOf(deadlineMs)));
  await expect(owner).rejects.toBe(CANCELLED);
  expect(await other).toBe(true);
});
