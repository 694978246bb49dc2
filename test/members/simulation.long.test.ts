import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../src/sim/plan.js';
import { runSeeds } from '../../src/sim/run-seeds.js';
import { repetitions } from '../depth.js';

it('members keep their guarantees under all faults', async () => {
  const seeds = repetitions(2, 4);
  const settings = { scenario: 'members', seed: 1, seeds, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.owners).toBeGreaterThan(2.5 * seeds);
  expect(counts.operations).toBeGreaterThan(500 * seeds);
});
