/**
 * Particular seeds of the simulator, and planted bugs. test/scripts/seeds-cluster.long.built.test.ts runs consecutive
 * seeds.
 */

import { describe, expect, it } from 'vitest';
import { Counts } from '../../../../src/tools/sim/counts.js';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { runSeed } from '../../../../src/tools/sim/run.js';
import { CLUSTER } from '../../../../src/tools/sim/scenarios/cluster.js';
import { SEEDS_TIMEOUT } from '../../../scripts/simulate.js';
import { IS_FULL } from '../../../support/depth.js';
import { PLANTED_BUGS } from './planted-bugs.js';

const ALL = { faults: FAULT_KINDS, stormMs: 20_000 };

/** The search ends at the first seed that finds the bug. The rarest bug shows in one of twenty seeds. */
const SEEDS_FOR_A_BUG = 60;

describe('a simulated cluster of stores', () => {
  it('repeats itself event by event from the same seed, and differs from another one', async () => {
    const [hashes, sum] = [new Set<string>(), new Counts()];
    const options = IS_FULL ? ALL : { ...ALL, stormMs: 5000 };
    // The first seed runs the API workloads, and the second one runs registers, the bank and recorded transactions.
    for (const seed of [12, IS_FULL ? 41 : 33]) {
      const [first, again] = [await runSeed(CLUSTER, seed, options), await runSeed(CLUSTER, seed, options)];
      expect(first.violation).toBeUndefined();
      expect([again.hash, again.counts]).toEqual([first.hash, first.counts]);
      hashes.add(first.hash);
      sum.add(first.counts);
    }
    expect([hashes.size, sum.undecided]).toEqual([2, 0]);
    const { operations, unknown, failed, elections, replicas, events, simulatedSeconds } = sum;
    expect([operations, unknown, failed, elections, replicas, events, simulatedSeconds]).not.toContain(0);
  });

  // A run of many seeds requires one counter for each kind of fault. For the kind `slow`, that counter covers only the
  // links.
  it('slows down disks', async () => {
    const { violation, counts } = await runSeed(CLUSTER, 1, { faults: ['slow'], stormMs: 3000 });
    expect(violation).toBeUndefined();
    expect(counts.slowDisks).toBeGreaterThan(0);
  });

  it('does not abort a MULTI for a WATCH that had failed', async () => {
    expect((await runSeed(CLUSTER, 600, ALL)).violation).toBeUndefined();
  });

  it('reports a run in which too little happened', async () => {
    const { quiet } = await runSeeds({ seed: 1, seeds: 1, faults: ['lose'], stormMs: 1000 });
    expect(quiet.join()).toMatch(/faults in 1 seeds|operations in 1 seeds/);
  });

  it.each(PLANTED_BUGS)('finds that $name', SEEDS_TIMEOUT, async (bug) => {
    const { name, plant, faults, seed = 1, stormMs = ALL.stormMs } = bug;
    const undo = plant();
    try {
      const { failure } = await runSeeds({ seed, seeds: SEEDS_FOR_A_BUG, faults, stormMs });
      expect(failure).toBeDefined();
      // Each seed that misses the bug costs seconds.
      if (failure?.seed !== seed) console.warn(`Give "${name}" the seed ${failure?.seed}`);
    } finally {
      undo();
    }
  });
});
