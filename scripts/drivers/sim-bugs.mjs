/**
 * Puts known bugs back into the source, one at a time, and requires that the simulator finds each
 * (test/tools/sim/known-bugs.ts):
 *
 *   npm run test:sim-bugs
 *   npm run test:sim-bugs -- --only expired      the bugs whose names contain this text
 *   npm run test:sim-bugs -- --seed 21           begin with another seed than 1
 *   npm run test:sim-bugs -- --no-baseline       do not first check that the seeds pass without a bug
 *
 * The bugs go into a temporary bundle; the source stays as it is. Exit status 1 when a bug is not found within 20
 * seeds, or by the seed that its entry names.
 */

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { register } from 'tsx/esm/api';
import { NODE_TARGET } from '../lib/node-version.mjs';
import { flagsOf, orUsage } from '../lib/usage.mjs';

const SEEDS = 20;
const STORM_MS = 20_000;
/**
 * Each bundle runs in a process of its own, because Node never unloads a module, and the bundles of all bugs need
 * several GiB.
 */
const ENTRY = `
  import { FAULT_KINDS } from './src/tools/sim/plan.ts';
  import { runSeeds } from './src/tools/sim/run-seeds.ts';
  const { failure } = await runSeeds({ ...JSON.parse(process.argv[2]), faults: FAULT_KINDS });
  const report = failure && { seed: failure.seed, promise: failure.promise, message: failure.message.slice(0, 200) };
  process.stdout.write(JSON.stringify({ failure: report }), () => process.exit());
`;

const flags = flagsOf(import.meta.url, {
  only: { type: 'string', default: '' },
  seed: { type: 'string', default: '1' },
  'no-baseline': { type: 'boolean', default: false },
});
const unregister = register();
const { KNOWN_BUGS, withEdits } = await import('../../test/tools/sim/known-bugs.ts');
await unregister();
const bugs = KNOWN_BUGS.filter(({ name }) => name.includes(flags.only));
orUsage(import.meta.url, () => {
  if (!/^\d{1,9}$/.test(flags.seed)) throw new RangeError('--seed must be a whole number');
  if (bugs.length === 0) throw new RangeError(`no bug has "${flags.only}" in its name`);
});

const root = fileURLToPath(new URL('../..', import.meta.url));

/** Runs the seeds of a scenario on the source with these edits. Returns the first failure with this message, if any. */
async function firstFailure({ scenario, seed, stormMs = STORM_MS }, edits, message = /./) {
  const withBug = {
    name: 'with-bug',
    setup(builder) {
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const own = edits.filter(({ file }) => join(root, file) === path);
        return { contents: withEdits(readFileSync(path, 'utf8'), own), loader: 'ts' };
      });
    },
  };
  // The bundle lies within the checkout, because it loads the Lua interpreter from node_modules.
  mkdirSync(join(root, '.cache'), { recursive: true });
  const dir = mkdtempSync(join(root, '.cache', 'sim-bugs-'));
  try {
    const outfile = join(dir, 'sim.mjs');
    const stdin = { contents: ENTRY, resolveDir: root };
    const format = { bundle: true, platform: 'node', format: 'esm', target: NODE_TARGET };
    await build({ stdin, outfile, ...format, plugins: [withBug], logLevel: 'error' });
    let next = seed ?? Number(flags.seed);
    for (const end = next + (seed === undefined ? SEEDS : 1); next < end;) {
      const settings = { scenario, seed: next, seeds: end - next, stormMs };
      const { stdout } = await promisify(execFile)(process.execPath, [outfile, JSON.stringify(settings)]);
      const { failure } = JSON.parse(stdout);
      if (failure === undefined || message.test(failure.message)) return failure;
      next = failure.seed + 1;
    }
    return undefined;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Calls `work` for each item, with one call at a time for each core. */
async function onAllCores(items, work) {
  const queue = items.values();
  const worker = async () => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: availableParallelism() }, worker));
}

const describe = ({ seed, promise, message }) => `seed ${seed} breaks "${promise}": ${message.split('\n')[0]}`;

const kinds = new Map(bugs.map((bug) => [`${bug.scenario} ${bug.stormMs} ${bug.seed}`, bug]));
let isSound = true;
await onAllCores(flags['no-baseline'] ? [] : kinds, async (kind) => {
  const baseline = await firstFailure(kind, []);
  if (baseline === undefined) return;
  console.error(`Cannot look for bugs: without any, ${kind.scenario ?? 'cluster'} ${describe(baseline)}`);
  isSound = false;
});
if (!isSound) process.exit(1);
let found = 0;
await onAllCores(bugs, async (bug) => {
  const { name, edits, breaks } = bug;
  const failure = await firstFailure(bug, edits, bug.message);
  const isFound = failure !== undefined && breaks.includes(failure.promise);
  if (isFound) found++;
  const result = failure === undefined ? 'all seeds pass' : describe(failure);
  console.log(`${isFound ? 'found ' : 'MISSED'} ${name}\n       ${result}`);
});
console.log(`${found} of ${bugs.length} bugs were found within ${SEEDS} seeds`);
process.exitCode = found === bugs.length ? 0 : 1;
