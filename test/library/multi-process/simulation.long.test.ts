import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../support/depth.js';

it('members keep their guarantees under all faults', async () => {
  const seeds = repetitions(3, 4);
  // These seeds have every kind of fault.
  const seed = 9;
  const settings = { scenario: 'members', seed, seeds, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  for (const name of ['kills', 'powerCuts', 'freezes', 'resets', 'slowDisks'] as const) {
    expect(counts[name], name).toBeGreaterThan(0);
  }
  expect(counts.owners).toBeGreaterThan(2.5 * seeds);
  expect(counts.operations).toBeGreaterThan(500 * seeds);
});
