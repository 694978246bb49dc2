/**
 * Measures a defined collection with a unique and a compound index, beside better-sqlite3 with the same indexes. Needs
 * a build.
 *
 *   npm run bench:indexes -- --better-sqlite3 ../other/node_modules/better-sqlite3
 *   npm run bench:indexes -- --lists
 *   npm run bench:indexes -- --where --baseline ../nokv-0.10.0
 *   npm run bench:indexes -- --cluster
 *
 * The rows are users of about 170 bytes of JSON, with the indexes (email) and (address.city, joined). SQLite has these
 * fields in columns of their own, beside the JSON. The rows are loaded in scattered order, and they fit into the cache
 * of 64 MiB. NoKV compacts them. Each engine has a process of its own, and the engines take turns at the same
 * operations. A figure is the median CPU time of all threads, in microseconds per call. A ratio is the median of NoKV's
 * time divided by SQLite's, so NoKV is faster below 1.
 *
 * Every put replaces a random row, and changes its entries in both indexes. Neither engine waits for the disk. NoKV's
 * figures include the time to flush a row and its entries to a table, but not the compactions that a longer run would
 * cause.
 *
 *   lookup         a row by its e-mail address
 *   page           20 rows of a city, from a random date
 *   put            each call is awaited
 *   put 64         64 calls are awaited together; SQLite runs them in one transaction
 *   plain put      like put, into a plain collection or a table without indexes
 *   plain put 64   like put 64, without indexes
 *   get and put    changes a field of a row in the plain collection; SQLite runs two statements
 *   modify         does the same with `modify`; SQLite runs the two statements in a transaction
 *   tag count      the number of rows with a tag, which is about a fiftieth of all
 *   tag page       20 rows with a tag, from a random date
 *   updated count  like tag count, after a tenth of the rows have got other tags, and before a compaction
 *
 * The last three read another collection, whose rows have up to three of 150 tags, and an index on each tag and the
 * date. SQLite has a table of tags, which a page joins with the rows.
 *
 *   --baseline PATH         another built checkout of NoKV, which then takes part too, except in the workloads with
 *                           tags
 *   --better-sqlite3 PATH   the directory of that package, which is left out by default because it may need a compiler
 *   --rows N                default 20000
 *   --rounds N              default 7, and 3 with --cluster
 *   --json                  prints the table as one line of JSON
 *
 * With --lists, it measures `find` instead, on an index of the city alone, in which a fifth of the rows are ties. "By
 * key" reads the collection itself. The last column divides NoKV's time by that of the reference in brackets. SQLite
 * filters in SQL, on a column.
 *
 *   page, find       the first 20 rows of a city, or 20 rows from a random key, without a filter (page)
 *   late find        the last 20 rows of a city, from a cursor (find)
 *   find 1 in 20     20 rows of a city that meet a filter, which one row in 20 does
 *   scan, find       per row: all rows of a city, or all rows, with a filter that none meets (scan)
 *   async scan       like scan, but with `for await`, which yields to the event loop as `find` does
 *   count            per row: the rows of a city that meet the filter of one in 20 (scan)
 *
 * With --where, it measures `where` on rows with the default encoding, and the last column again has the ratio to the
 * reference in brackets. A baseline and SQLite run the reference in both lines.
 *
 *   index                the index's own `find`: 20 rows of a city from a random date, or 1 row by its e-mail address
 *   where                the same with `where` and `orderBy` (index)
 *   json filter          per row: all rows of a `json` collection in key order, with a filter function that none meets
 *   where on a number,   per row: the same with `where`, on a number or on the text of a nested field (json filter)
 *   where on text
 *
 * With --cluster, it measures puts per second on three local stores instead, with and without the indexes, and counts
 * the calls that fail. 64 writers share one client or four. Each writer has 10 keys of its own, or all compete for 100
 * hot keys. With --baseline, the two builds take turns, each with its own cluster and clients. The ratios are those of
 * puts per second, so this build is faster above 1.
 *
 *   --regions N   4 or 1; by default, each index, the rows and the definition have a region of their own
 *   --seconds N   the length of a round; default 2
 *   --port N      the first port that the cluster may take
 */

import { fork } from 'node:child_process';
import { join, resolve } from 'node:path';
import { ask, killAll, takeTurns } from '../lib/children.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { inTemporaryDirectory, median, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt } from '../lib/ycsb.mjs';
import { measureLists } from './indexes/lists.mjs';
import { WHERE_WORKLOADS } from './indexes/where.mjs';

const WORKLOADS = ['lookup', 'page', 'put', 'put 64', 'plain put', 'plain put 64', 'get and put', 'modify'];
const TAG_WORKLOADS = ['tag count', 'tag page', 'updated count'];
/** The table that each workload writes to. */
const WRITTEN_TABLES = {
  put: 'indexed',
  'put 64': 'indexed',
  'plain put': 'plain',
  'plain put 64': 'plain',
  'get and put': 'plain',
  modify: 'plain',
};
/**
 * The commands that precede a workload. The measurement of flushes has left different rows in the engines, so they are
 * loaded again.
 */
const PREPARATIONS = { 'get and put': { reload: true }, 'updated count': { updateTags: true } };
/** The unmeasured rounds of each workload, which fill the caches and compile the code. */
const WARM_ROUNDS = 5;
const FLUSHES = 8;
const BASELINE = 'baseline';
const SQLITE = 'better-sqlite3';

const flags = flagsOf(import.meta.url, {
  'better-sqlite3': { type: 'string' },
  baseline: { type: 'string' },
  rows: { type: 'string', default: '20000' },
  rounds: { type: 'string' },
  lists: { type: 'boolean', default: false },
  where: { type: 'boolean', default: false },
  cluster: { type: 'boolean', default: false },
  regions: { type: 'string', default: '4' },
  seconds: { type: 'string', default: '2' },
  port: { type: 'string' },
  json: { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  if (flags.cluster && flags[SQLITE] !== undefined) {
    throw new RangeError('--better-sqlite3 does not apply to --cluster');
  }
  if (flags.lists && (flags.cluster || flags.baseline !== undefined)) {
    throw new RangeError('--lists takes neither --cluster nor --baseline');
  }
  if (flags.where && (flags.cluster || flags.lists)) {
    throw new RangeError('--where takes neither --cluster nor --lists');
  }
  if (!['1', '4'].includes(flags.regions)) throw new RangeError('--regions must be 1 or 4');
  mustBeBuilt(ROOT);
  if (flags.baseline !== undefined) mustBeBuilt(resolve(flags.baseline));
  return {
    count: integerOf(flags, 'rows', 200, 10_000_000),
    rounds: integerOf({ rounds: flags.cluster ? '3' : '7', ...flags }, 'rounds', 1, 1000),
    lists: flags.lists,
    where: flags.where,
    regions: Number(flags.regions),
    seconds: integerOf(flags, 'seconds', 1, 3600),
    port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
    sqlite: flags[SQLITE] && resolve(flags[SQLITE]),
    baseline: flags.baseline && resolve(flags.baseline),
  };
});

/** Returns each engine's fastest flush of each table. The rounds of the workloads are too short to fill a memtable. */
async function flushTimesOf(engines) {
  const times = new Map(engines.map(([name]) => [name, { indexed: Infinity, plain: Infinity }]));
  for (const flush of ['indexed', 'plain']) {
    for (let round = 1; round <= FLUSHES; round++) {
      for (const [name, child] of engines) {
        const { us } = await ask(child, { flush, round });
        times.get(name)[flush] = Math.min(times.get(name)[flush], us);
      }
    }
  }
  return times;
}

async function measure(processes) {
  const table = {};
  let flushTimes;
  for (const workload of [...WORKLOADS, ...TAG_WORKLOADS]) {
    const engines = [...processes].filter(([name]) => name !== BASELINE || WORKLOADS.includes(workload));
    const kind = WRITTEN_TABLES[workload];
    if (kind) flushTimes ??= await flushTimesOf(engines.filter(([name]) => name !== SQLITE));
    if (workload === TAG_WORKLOADS[0]) for (const [, child] of engines) await ask(child, { loadTags: true });
    if (workload in PREPARATIONS) for (const [, child] of engines) await ask(child, PREPARATIONS[workload]);
    const times = await takeTurns(engines, workload, WARM_ROUNDS, settings.rounds);
    const timesOf = (name) => times.get(name).map((us) => us + (flushTimes?.get(name)?.[kind] ?? 0));
    for (const [name] of engines) {
      const own = timesOf(name);
      (table[name] ??= {})[workload] = median(own);
      if (name !== 'NoKV') {
        (table[`NoKV / ${name}`] ??= {})[workload] = median(timesOf('NoKV').map((us, i) => us / own[i]));
      }
    }
  }
  return table;
}

async function compare(base) {
  const processes = new Map();
  try {
    for (const engine of ['NoKV', flags.baseline && BASELINE, settings.sqlite && SQLITE].filter(Boolean)) {
      const checkout = engine === BASELINE ? settings.baseline : ROOT;
      const given = JSON.stringify({
        ...settings,
        engine,
        checkout,
        directory: join(base, engine),
      });
      processes.set(engine, fork(join(ROOT, 'scripts/bench/indexes/process.mjs'), [given]));
      await ask(processes.get(engine));
    }
    const title = `${settings.count} users, durability os: microseconds of CPU per call`;
    const workloads = flags.where ? WHERE_WORKLOADS : undefined;
    const table =
      flags.lists || flags.where
        ? measureLists(processes, WARM_ROUNDS, settings.rounds, workloads)
        : measure(processes);
    printTable(title, await table, flags.json);
  } finally {
    await killAll([...processes.values()]);
  }
}

if (flags.cluster) {
  const { measureCluster } = await import('./indexes/cluster.mjs');
  const title = `64 writers, 3 stores, ${settings.regions === 1 ? '1 region' : '4 regions'}, durability disk`;
  printTable(title, await measureCluster(settings), flags.json);
} else {
  await inTemporaryDirectory(compare);
}
