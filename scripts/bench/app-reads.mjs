/**
 * Measures how applications read and write objects under string keys, in NoKV, lmdb, classic-level, RocksDB and
 * better-sqlite3. Needs a build.
 *
 *   npm run bench:app-reads
 *   npm run bench:app-reads -- --cache-mb 64 --better-sqlite3 ../other/node_modules/better-sqlite3
 *
 * Each data set is about twice as large as the cache, and lmdb's memory map has no limit. The rows are loaded in
 * scattered order and compacted, and 2 % of them are written again. Each engine has a process of its own, and the
 * engines take turns at the same operations. A figure is the median CPU time of all threads, in microseconds per row. A
 * ratio is the median of lmdb's time divided by NoKV's, with the fastest of lmdb's encodings, so NoKV is faster above
 * 1. "lmdb shared" and rocksdb-js use msgpackr's shared structures.
 *
 * "NoKV defined" is a defined collection with its defaults, and the other engines of NoKV use the root with the named
 * encoding. An engine whose name ends in "cached" has the same data and a cache of four times the size, which holds
 * all rows. Before the reads are measured, every engine reads each row once.
 *
 * The writes follow the reads and replace random rows. Every engine hands a write to the operating system before it
 * reports success, and none waits for the disk. lmdb uses its synchronous calls, which take less CPU time than its
 * asynchronous ones. The figures of NoKV, classic-level and RocksDB include the time to flush a row to a table, but not
 * the compactions that a longer run would cause.
 *
 * With --durable, every put of every engine waits for the disk, as NoKV's do by default. The workloads "put N" then
 * replace "put" and "batch". Their figure is the time on the clock divided by the puts, and includes no flush. The
 * temporary directory must be on a real disk.
 *
 *   logins     flat objects of about 160 bytes
 *   orders     nested objects of 350 to 2,000 bytes, with optional fields, and some text that is escaped or not ASCII
 *
 *   hot        gets with a zipfian distribution
 *   uniform    gets of any row
 *   page       20 to 100 rows from a zipfian start
 *   scan       all rows in key order
 *   put        one row per call, and each call is awaited
 *   batch      100 rows per atomic call, and each call is awaited
 *   put N      1, 8 or 64 writers, each of which awaits one put after another
 *
 *   --data LIST             logins, orders, or the path of a file with one JSON object per line; default logins,orders
 *   --better-sqlite3 PATH   the directory of that package, which is left out by default because it may need a compiler
 *   --rocksdb-js PATH       the directory of the package @harperfast/rocksdb-js; left out by default
 *   --baseline PATH         another built checkout of NoKV, which then takes part too
 *   --engines LIST          default all
 *   --workloads LIST        default all; they always run in the order above
 *   --durable               syncs every put
 *   --cache-mb N            default 16
 *   --rounds N              default 7
 *   --json                  prints each table as one line of JSON
 */

import { fork } from 'node:child_process';
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ask, killAll, takeTurns } from '../lib/children.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { inTemporaryDirectory, median, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt, rocksDbJsOf } from '../lib/ycsb.mjs';
import { ENGINES } from './app-reads/engines.mjs';

/** The unmeasured rounds of each workload, which fill the caches and compile the code. */
const WARM_ROUNDS = { hot: 8, uniform: 3, page: 3, scan: 1, put: 5, batch: 3, 'put 1': 3, 'put 8': 3, 'put 64': 3 };
const READS = ['hot', 'uniform', 'page', 'scan'];
const WRITES = ['put', 'batch'];
const SYNCED_WRITES = ['put 1', 'put 8', 'put 64'];
/** These packages take part only if the flag of the same name gives their directory. */
const OPTIONAL = ['better-sqlite3', 'rocksdb-js'];
const RIVALS = ['lmdb json', 'lmdb default', 'lmdb shared'];

const flags = flagsOf(import.meta.url, {
  data: { type: 'string', default: 'logins,orders' },
  'better-sqlite3': { type: 'string' },
  'rocksdb-js': { type: 'string' },
  baseline: { type: 'string' },
  engines: { type: 'string' },
  workloads: { type: 'string' },
  durable: { type: 'boolean', default: false },
  'cache-mb': { type: 'string', default: '16' },
  rounds: { type: 'string', default: '7' },
  json: { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  const sqlite = flags['better-sqlite3'];
  const rocksDbJs = rocksDbJsOf(flags);
  const dataSets = flags.data.split(',');
  const engines = namesOf(flags, 'engines', Object.keys(ENGINES)).filter((name) => {
    const flag = OPTIONAL.find((one) => name.startsWith(one));
    if (flag === undefined || flags[flag] !== undefined) return true;
    if (flags.engines === undefined) return false;
    throw new RangeError(`the engine ${name} needs --${flag} PATH`);
  });
  if (!dataSets.every((name) => ['logins', 'orders'].includes(name) || existsSync(name))) {
    throw new RangeError('--data takes logins, orders, or the path of a file');
  }
  const all = [...READS, ...(flags.durable ? SYNCED_WRITES : WRITES)];
  const chosen = namesOf(flags, 'workloads', all);
  const workloads = all.filter((name) => chosen.includes(name));
  mustBeBuilt(ROOT);
  if (flags.baseline !== undefined) mustBeBuilt(resolve(flags.baseline));
  const [cacheMib, rounds] = [integerOf(flags, 'cache-mb', 1, 4096), integerOf(flags, 'rounds', 1, 1000)];
  return {
    dataSets,
    engines,
    workloads,
    cacheMib,
    rounds,
    rocksDbJs,
    durable: flags.durable,
    sqlite: resolve(sqlite ?? '.'),
  };
});

const contenders = settings.engines.flatMap((engine) => [
  { name: engine, engine, checkout: ROOT },
  ...(engine.startsWith('NoKV') && flags.baseline !== undefined
    ? [{ name: `${engine}, baseline`, engine, checkout: resolve(flags.baseline) }]
    : []),
]);

function diskBytesOf(directory) {
  const names = readdirSync(directory, { recursive: true });
  return names.reduce((sum, name) => sum + 512 * statSync(join(directory, name)).blocks, 0);
}

/**
 * Returns each contender's time to flush a row. The rounds are too short to fill a memtable, so this is measured
 * separately.
 */
async function measureFlushes(processes) {
  const times = new Map();
  for (const [name, child] of processes) times.set(name, (await ask(child, { flush: true })).us);
  return times;
}

/** Returns the times of each contender's measured rounds. For a write workload, they include `flushTimes`. */
async function measure(processes, workload, flushTimes) {
  const times = await takeTurns(processes, workload, WARM_ROUNDS[workload], settings.rounds);
  const withFlush = ([name, own]) => [name, own.map((us) => us + (flushTimes?.get(name) ?? 0))];
  return new Map(Array.from(times, withFlush));
}

function addFigures(table, workload, times) {
  for (const [name, own] of times) table[name][workload] = median(own);
  const rivals = RIVALS.filter((name) => times.has(name)).map((name) => times.get(name));
  const [best] = rivals.sort((a, b) => median(a) - median(b));
  for (const [name, own] of times) {
    if (best === undefined || !name.startsWith('NoKV')) continue;
    (table[`lmdb / ${name}`] ??= {})[workload] = median(own.map((us, i) => best[i] / us));
  }
}

async function compare(data, base) {
  const [children, processes, table] = [[], new Map(), {}];
  const start = async (given) => {
    const child = fork(join(ROOT, 'scripts/bench/app-reads/process.mjs'), [JSON.stringify(given)]);
    children.push(child);
    await ask(child);
    return child;
  };
  try {
    for (const [i, contender] of contenders.entries()) {
      const given = { ...settings, ...contender, data, directory: join(base, String(i)) };
      const writer = await start(given);
      await ask(writer, { fill: true });
      await killAll([writer]);
      table[contender.name] = { 'disk MB': diskBytesOf(given.directory) / 1e6 };
      processes.set(contender.name, await start(given));
      if (!settings.workloads.some((name) => READS.includes(name))) continue;
      for (const workload of ['short pages', 'every row']) {
        await ask(processes.get(contender.name), { workload, round: 0 });
      }
    }
    let flushTimes;
    for (const workload of settings.workloads) {
      if (WRITES.includes(workload)) flushTimes ??= await measureFlushes(processes);
      addFigures(table, workload, await measure(processes, workload, flushTimes));
    }
    const unit = flags.durable ? 'synced: microseconds per row' : 'durability os: microseconds of CPU per row';
    printTable(`${data}, ${unit}`, table, flags.json);
  } finally {
    await killAll(children);
    for (const name of readdirSync(base)) rmSync(join(base, name), { recursive: true });
  }
}

await inTemporaryDirectory(async (base) => {
  for (const data of settings.dataSets) await compare(data, base);
});
