/** Seeds that run in several processes give the same report as seeds that run in sequence. */

import { expect, it } from 'vitest';
import { Counts } from '../../../src/tools/sim/counts.js';
import { noBranches } from '../../../src/tools/sim/hooks.js';
import { FAULT_KINDS } from '../../../src/tools/sim/plan.js';
import { plainReport } from '../../../src/tools/sim/report-json.js';
import { type RunCommand, runSeedsInParallel } from '../../../src/tools/sim/run-parallel.js';

const SETTINGS = { seed: 5, seeds: 44, faults: FAULT_KINDS, stormMs: 20_000 };

/** Each seed does a thousand operations and has ten faults; later processes are faster. */
const runner =
  (failing: readonly number[], asked: string[] = []): RunCommand =>
  async (args) => {
    asked.push(args.join(' '));
    const [first, count] = [Number(args[2]), Number(args[4])];
    for (let turns = 100 - first; turns > 0; turns--) await Promise.resolve();
    const bad = failing.find((seed) => seed >= first && seed < first + count);
    const seeds = bad === undefined ? count : bad - first + 1;
    const counts = new Counts();
    for (const name of Object.keys(counts) as (keyof Counts)[]) (counts[name] as number) = seeds;
    counts.operations = 1000 * seeds;
    const failure = bad === undefined ? undefined : { seed: bad };
    const branches = { ...noBranches(), 'commit in doubt': 2 * seeds };
    const hash = `of ${first}`;
    const report = { seeds, counts, branches, cpuSeconds: seeds, hash, failure, quiet: [] };
    return JSON.parse(JSON.stringify(plainReport(report as never))) as Record<string, unknown>;
  };

it('sums the reports of all processes', async () => {
  const asked: string[] = [];
  const report = await runSeedsInParallel(SETTINGS, 3, runner([], asked));
  expect(report).toMatchObject({ seeds: 44, cpuSeconds: 44, hash: 'of 45', quiet: [] });
  expect([report.counts.operations, report.counts.slowLinks]).toEqual([44_000, 44]);
  expect(report.branches['commit in doubt']).toBe(88);
  expect(asked[0]).toBe('sim --seed 5 --seeds 10 --faults all --seconds 20');
  expect(asked).toHaveLength(5);
});

it('ends with the first seed that fails, whichever is found first', async () => {
  const report = await runSeedsInParallel(SETTINGS, 5, runner([17, 31]));
  expect(report.failure?.seed).toBe(17);
  expect([report.seeds, report.counts.operations]).toEqual([13, 13_000]);
});
