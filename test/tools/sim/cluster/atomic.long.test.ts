import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';

it('atomic operations take effect exactly once through faults', async () => {
  const settings = {
    scenario: 'atomic',
    seed: 1,
    // The first seed has no PD, and the second one has PD and several regions.
    seeds: repetitions(2, 2),
    faults: FAULT_KINDS,
    stormMs: 20_000,
  };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.increments).toBeGreaterThan(250 * settings.seeds);
  expect(counts.replyLosses).toBeGreaterThan(0);
});
