import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';

it('Redis commands at the leader take effect once and in order', async () => {
  const settings = {
    scenario: 'redis',
    seed: 1,
    // The first seed has no PD, and the second one has PD and several regions.
    seeds: repetitions(2, 2),
    faults: FAULT_KINDS,
    stormMs: 20_000,
  };
  const { failure, counts, branches } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.operations).toBeGreaterThan(250 * settings.seeds);
  expect(branches['commands run at the leader']).toBeGreaterThan(100 * settings.seeds);
});

it("a hash field that has expired by the leader's clock stays expired while PD's clock is behind", async () => {
  // This seed runs the drill `expiredField` with such clocks, before any fault.
  const { failure } = await runSeeds({ scenario: 'redis', seed: 97, seeds: 1, faults: FAULT_KINDS, stormMs: 0 });
  expect(failure).toBeUndefined();
});
