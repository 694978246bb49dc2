import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../src/sim/plan.js';
import { runSeeds } from '../../src/sim/run-seeds.js';

it('members keep their guarantees under all faults', async () => {
  const settings = { scenario: 'members', seed: 1, seeds: 4, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.owners).toBeGreaterThan(10);
  expect(counts.operations).toBeGreaterThan(2000);
});
