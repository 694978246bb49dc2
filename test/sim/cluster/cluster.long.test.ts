/** Particular seeds of the simulator, and planted bugs. test/scripts/seeds.long.built.test.ts runs the seeds 1 to 100. */
import { describe, expect, it } from 'vitest';
import { NOKV_PROGRAM } from '../../../src/sim/nokv/program.js';
import { FAULT_KINDS } from '../../../src/sim/plan.js';
import { runSeed } from '../../../src/sim/run-seed.js';
import { runSeeds } from '../../../src/sim/run-seeds.js';
import { PLANTED_BUGS } from './planted-bugs.js';

const ALL = { faults: FAULT_KINDS, stormMs: 20_000 };

/** The first that finds it ends the search; the rarest shows in one of twenty. */
const SEEDS_FOR_A_BUG = 60;

/** A second of CPU each seed, on a machine that others use, too. */
const TIMEOUT = { timeout: 300_000 };

describe('a simulated cluster of stores', TIMEOUT, () => {
  // The second one has several regions.
  it.each([12, 41])('repeats itself event by event with seed %d', async (seed) => {
    const [first, again] = [
      await runSeed(seed, NOKV_PROGRAM, ALL),
      await runSeed(seed, NOKV_PROGRAM, ALL),
    ];
    expect(first.violation).toBeUndefined();
    expect(again.hash).toBe(first.hash);
  });

  it('does not abort a MULTI for a WATCH that had failed', async () => {
    expect((await runSeed(600, NOKV_PROGRAM, ALL)).violation).toBeUndefined();
  });

  it('says when too little happened', async () => {
    const { quiet } = await runSeeds({ seed: 1, seeds: 1, faults: ['lose'], stormMs: 1000 });
    expect(quiet.join()).toMatch(/faults in 1 seeds|operations in 1 seeds/);
  });

  it.each(PLANTED_BUGS)('finds that $name', async ({ name, plant, faults, seed = 1 }) => {
    const undo = plant();
    try {
      const { failure } = await runSeeds({ ...ALL, seed, seeds: SEEDS_FOR_A_BUG, faults });
      expect(failure).toBeDefined();
      // Each seed that misses the bug costs seconds.
      if (failure?.seed !== seed) console.warn(`Give "${name}" the seed ${failure?.seed}`);
    } finally {
      undo();
    }
  });
});
