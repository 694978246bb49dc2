/**
 * Which attempts count as stale. shared-expiry.long.test.ts and the gateway's stale-time.long.test.ts test whole
 * writes.
 */

import { expect, it } from 'vitest';
import { EvaluationTime } from '../../../../src/library/client/routing/evaluation-time.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';

it.each([
  ['a long wait', 1000, 0, 150, [true, false]],
  ['a wait that is longer than the TTL', 1000, 0, 2000, [true, true, true, false]],
  ['a wait that is normal on a healthy cluster', 1, 0, 40, [false]],
  ['a slow script', 200, 5000, 0, [false]],
  ['a slow script that has waited less than it has run', 200, 5000, 1000, [false]],
])('judges attempts with %s', (_, ttlMs, computedMs, waitedMs, expected) => {
  const { clock } = createSimEnv(1);
  const time = new EvaluationTime(clock);
  const repeats = expected.map(() => {
    time.begin(clock.monotonicMs() - computedMs - waitedMs);
    Object.assign(time, { ttlMs, computedMs });
    return time.takeRepeat();
  });
  expect(repeats).toEqual(expected);
});
