import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../src/sim/plan.js';
import { runSeeds } from '../../src/sim/run-seeds.js';
import { IS_FULL, repetitions } from '../support/depth.js';

it('members keep their guarantees under all faults', async () => {
  const seeds = repetitions(2, 4);
  // The first two seeds neither kill a process nor reset a connection.
  const seed = IS_FULL ? 1 : 3;
  const settings = { scenario: 'members', seed, seeds, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  for (const name of ['kills', 'powerCuts', 'freezes', 'resets', 'slowDisks'] as const) {
    expect(counts[name], name).toBeGreaterThan(0);
  }
  expect(counts.owners).toBeGreaterThan(2.5 * seeds);
  expect(counts.operations).toBeGreaterThan(500 * seeds);
});
