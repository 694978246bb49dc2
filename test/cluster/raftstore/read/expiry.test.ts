/** A row that one read has found expired stays expired for all later reads. */

import { expect, it } from 'vitest';
import { put, TwoRegions } from '../two-regions.js';

it('does not show a row to a transaction after a leader that is ahead of PD has expired it', async () => {
  await using two = await new TwoRegions(1).start();
  const operations = [{ ...put('a', 'brief'), ttlMs: 500 }];
  await two.ask('a', { kind: 'write', conditions: [], operations });
  const leader = two.peerOn(await two.leaderOf(1), 1);
  leader?.clock.advanceTo(two.group.clock.nowMs() + 800);
  expect(await two.read('a')).toBe('-');
  expect(await two.read('a', await two.timestamp())).toBe('-');
});
