/**
 * Measures workloads that leave deleted and expired rows behind, beside other rows that never change. Needs a build,
 * and Linux.
 *
 *   npm run bench:dead-rows -- --better-sqlite3 ../other/node_modules/better-sqlite3
 *   npm run bench:dead-rows -- --engines NoKV --other-rows 500000,5000000 --workloads queue
 *
 *   queue      100 jobs. An operation pushes a job, reads and deletes the first one, and records the progress in
 *              another table.
 *   sessions   An operation reads one of the 2,000 newest sessions and renews its TTL of 30 minutes. Every tenth starts
 *              a session instead.
 *   cache      An operation reads one of 5,000 keys, and after a miss stores 16 KiB with a TTL of one minute.
 *
 * Each write is awaited, and none waits for the disk. The clock is simulated, and advances by 100 ms per operation, so
 * that every engine sees the same rows expire. The other engines have no TTLs. They store the expiry with the row, and
 * delete the expired rows after every 1,000 operations: SQLite through an index, and the others by a scan.
 *
 * Each run has a process of its own, and starts with a fifth as many unmeasured operations. The figures include all
 * threads, and the background work that is still running at the end. The disk size is the largest growth beyond the
 * size of the other rows. The longest block is the longest wait of a timer, while the benchmark itself yields after
 * every 20 operations.
 *
 *   --better-sqlite3 PATH   the directory of that package, which is left out by default because it may need a compiler
 *   --engines LIST          default NoKV,lmdb,lmdb sync,classic-level
 *   --workloads LIST        default queue,sessions,cache
 *   --other-rows LIST       the numbers of other rows, which have 100 bytes each; default 50000,500000
 *   --operations N          default 50000
 *   --rounds N              default 3
 *   --checkout PATH         the built checkout of NoKV to measure; default this one
 *   --json                  prints each table as one line of JSON
 */

import { join, resolve } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt } from '../lib/ycsb.mjs';
import { ENGINES } from './dead-rows/engines.mjs';
import { WORKLOADS } from './dead-rows/workloads.mjs';

const SQLITE = 'better-sqlite3';

const flags = flagsOf(import.meta.url, {
  'better-sqlite3': { type: 'string' },
  engines: { type: 'string', default: 'NoKV,lmdb,lmdb sync,classic-level' },
  workloads: { type: 'string', default: 'queue,sessions,cache' },
  'other-rows': { type: 'string', default: '50000,500000' },
  operations: { type: 'string', default: '50000' },
  rounds: { type: 'string', default: '3' },
  checkout: { type: 'string', default: ROOT },
  json: { type: 'boolean', default: false },
});
const { engines, workloads, sizes, rounds, ...settings } = orUsage(import.meta.url, () => {
  mustBeBuilt(flags.checkout);
  const bundled = Object.keys(ENGINES).filter((name) => name !== SQLITE);
  return {
    engines: [...namesOf(flags, 'engines', bundled), ...(flags[SQLITE] ? [SQLITE] : [])],
    workloads: namesOf(flags, 'workloads', Object.keys(WORKLOADS)),
    sizes: flags['other-rows']
      .split(',')
      .map((size) => integerOf({ 'other-rows': size }, 'other-rows', 0, 100_000_000)),
    rounds: integerOf(flags, 'rounds', 1, 1000),
    operations: integerOf(flags, 'operations', 100, 100_000_000),
    checkout: resolve(flags.checkout),
    sqlite: flags[SQLITE] && resolve(flags[SQLITE]),
  };
});

async function compare(base, workload, otherRows) {
  const sums = new Set();
  const contender = (engine) => async (directory) => {
    const given = JSON.stringify({ ...settings, engine, workload, otherRows, directory });
    const program = join(ROOT, 'scripts/bench/dead-rows/process.mjs');
    const { sum, ...figures } = JSON.parse(await outputOf(process.execPath, [program, given]));
    if (sums.add(sum).size > 1) throw new Error(`${engine} has read different rows in "${workload}"`);
    return figures;
  };
  const title = `${workload} beside ${otherRows} other rows, durability os`;
  const contenders = Object.fromEntries(engines.map((engine) => [engine, contender(engine)]));
  printTable(title, await alternate({ title, rounds, base }, contenders), flags.json);
}

await inTemporaryDirectory(async (base) => {
  for (const workload of workloads) for (const size of sizes) await compare(base, workload, size);
});
