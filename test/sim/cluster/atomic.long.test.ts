import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../src/sim/plan.js';
import { runSeeds } from '../../../src/sim/run-seeds.js';

it('atomic operations take effect exactly once through faults', async () => {
  const settings = { scenario: 'atomic', seed: 1, seeds: 2, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.increments).toBeGreaterThan(500);
  expect(counts.replyLosses).toBeGreaterThan(0);
});
