import { describe, expect, it } from 'vitest';
import { RARE_BRANCHES } from '../../src/base/simulation.js';
import { Counts } from '../../src/tools/sim/counts.js';
import { FAULT_KINDS } from '../../src/tools/sim/plan.js';
import { addPlain } from '../../src/tools/sim/report-json.js';
import { COUNT_OF_KIND } from '../../src/tools/sim/run-seeds.js';
import { IS_FULL, repetitions, SEED } from '../support/depth.js';
import { POSITIVE } from './run-driver.js';
import { expectNoViolation, SEEDS_TIMEOUT } from './simulate.js';

const FIXED_SEEDS = 20;

describe('the simulator finds no violation', SEEDS_TIMEOUT, () => {
  // The command itself demands this coverage only from more seeds, because it must hold for any of them.
  it('in clusters that meet every kind of fault and take every rare branch', async () => {
    const report = await expectNoViolation('cluster', 1, FIXED_SEEDS);
    const counts = new Counts();
    addPlain(counts, report);
    for (const kind of FAULT_KINDS) expect(counts[COUNT_OF_KIND[kind]], kind).toEqual(POSITIVE);
    const taken = Object.fromEntries(RARE_BRANCHES.map((branch) => [branch, POSITIVE]));
    expect(report['rare_branches']).toEqual(taken);
  });

  it.runIf(IS_FULL)('in further clusters', async () => {
    await expectNoViolation('cluster', SEED + FIXED_SEEDS, repetitions(0, 100) - FIXED_SEEDS);
  });
});
