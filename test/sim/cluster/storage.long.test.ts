import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../src/sim/plan.js';
import { runSeeds } from '../../../src/sim/run-seeds.js';

it('all rows come back after read errors on every store', async () => {
  const settings = { scenario: 'storage', seed: 1, seeds: 1, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.readOutages).toBe(1);
});
