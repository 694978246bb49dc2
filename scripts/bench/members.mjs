/**
 * Measures one database that four processes share: NoKV with multiProcess, lmdb, and better-sqlite3. Needs a build.
 *
 *   npm run bench:members
 *   npm run bench:members -- --better-sqlite3 ../other/node_modules/better-sqlite3
 *
 * The processes share 100,000 rows of 100 bytes. No engine syncs its writes, and all other options have their defaults.
 * Each figure is the CPU time of all processes, including their threads, in microseconds per operation. It is the
 * median of alternating rounds. Each workload first runs unmeasured for the same time, so that the code is compiled.
 *
 *   get        reads random rows
 *   5% puts    like get, but one operation in 20 is an awaited put
 *   put        each process awaits one put at a time
 *   32 puts    each process has 32 puts in flight; better-sqlite3 is synchronous, so it writes them in one transaction
 *   transfer   each process awaits one transaction at a time, which moves an amount between two random accounts
 *   hot key    like transfer, but every transaction increments the same row
 *   http       the first process is an HTTP server with 32 connections, which gets and puts a row for each request
 *   pause      the longest wait for a put of the other processes, in milliseconds, after the owner is killed with
 *              SIGKILL
 *
 *   --better-sqlite3 PATH   the directory of that package, which is left out by default because it may need a compiler
 *   --workloads LIST        default all
 *   --engines LIST          default all
 *   --seconds N             for each workload, default 5
 *   --rounds N              default 3
 *   --json                  prints the table as one line of JSON
 */

import { fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ask, killAll } from '../lib/children.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt } from '../lib/ycsb.mjs';
import { sendRequests } from './members/http.mjs';

const PROCESSES = 4;
const WORKLOADS = ['get', '5% puts', 'put', '32 puts', 'transfer', 'hot key', 'http', 'pause'];

const flags = flagsOf(import.meta.url, {
  'better-sqlite3': { type: 'string' },
  workloads: { type: 'string', default: WORKLOADS.join() },
  engines: { type: 'string' },
  seconds: { type: 'string', default: '5' },
  rounds: { type: 'string', default: '3' },
  json: { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  const sqlite = flags['better-sqlite3'];
  const known = ['NoKV', 'lmdb', ...(sqlite === undefined ? [] : ['better-sqlite3'])];
  const [workloads, engines] = [namesOf(flags, 'workloads', WORKLOADS), namesOf(flags, 'engines', known)];
  mustBeBuilt(ROOT);
  const [seconds, rounds] = [integerOf(flags, 'seconds', 1, 600), integerOf(flags, 'rounds', 1, 100)];
  return { workloads, engines, seconds, rounds, sqlite: resolve(sqlite ?? '.') };
});

const sum = (results, name) => results.reduce((total, result) => total + result[name], 0);

async function measure(children, workload) {
  const askAll = (command) => Promise.all(children.map((child) => ask(child, command)));
  const ms = 1000 * settings.seconds;
  const server = workload === 'http' && (await ask(children[0], { serve: true }));
  const run = async () => (server ? [await sendRequests(server.port, ms)] : askAll({ run: workload, ms }));
  const warm = await run();
  const before = await askAll({ cpu: true });
  const results = await run();
  // The process that finishes first may still work for the others, so all CPU times are taken at the end.
  const after = await askAll({ cpu: true });
  const operations = sum(results, 'operations');
  if (workload === 'hot key') {
    const { count } = await ask(children[0], { count: true });
    if (count !== operations + sum(warm, 'operations')) throw new Error(`The hot key has lost updates: ${count}`);
  }
  return (sum(after, 'us') - sum(before, 'us')) / operations;
}

/** Kills the owner while all processes write. */
async function measurePause(children, directory) {
  const { pid } = JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8'));
  const others = children.filter((child) => child.pid !== pid);
  const running = others.map((child) => ask(child, { run: 'put', ms: 2000 + 1000 * settings.seconds }));
  const owner = children.find((child) => child.pid === pid);
  await ask(owner, { run: 'put', ms: 1000 });
  owner.kill('SIGKILL');
  return Math.max(...(await Promise.all(running)).map(({ longestMs }) => longestMs));
}

async function runEngine(engine, directory) {
  const children = [];
  try {
    for (let i = 0; i < PROCESSES; i++) {
      children.push(fork(join(ROOT, 'scripts/bench/members/process.mjs'), [engine, directory, settings.sqlite, i]));
      await ask(children[i], { open: true, load: i === 0 });
    }
    const figures = {};
    for (const workload of settings.workloads.filter((name) => name !== 'pause')) {
      figures[workload] = await measure(children, workload);
    }
    if (engine === 'NoKV' && settings.workloads.includes('pause')) {
      figures.pause = await measurePause(children, directory);
    }
    return figures;
  } finally {
    await killAll(children);
  }
}

await inTemporaryDirectory(async (base) => {
  const contenders = Object.fromEntries(
    settings.engines.map((engine) => [engine, (directory) => runEngine(engine, directory)]),
  );
  const medians = await alternate({ title: 'Members', rounds: settings.rounds, base }, contenders);
  const { NoKV, lmdb } = medians;
  const ratios = NoKV && lmdb && { 'NoKV / lmdb': mapValues(lmdb, (figure, workload) => NoKV[workload] / figure) };
  printTable(
    `${PROCESSES} processes, durability os. Microseconds of CPU per operation; the pause in milliseconds`,
    { ...medians, ...ratios },
    flags.json,
  );
});
