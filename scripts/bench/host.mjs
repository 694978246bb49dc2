/**
 * Measures what an embedded database costs the server that hosts it on a slow disk: blocks of the event loop, slow
 * requests and memory. Needs a build, Linux and `cc`. A preloaded library delays every sync of every thread.
 *
 *   npm run bench:host -- --better-sqlite3 ../other/node_modules/better-sqlite3
 *   npm run bench:host -- --engines NoKV --loads cache,tenants --hashing --checkout ../other
 *
 *   rows       Reads and replaces one of 20,000 rows of 1,900 bytes, 12,000 times a second.
 *   watched    The same beside a watch. Only NoKV runs it.
 *   followed   The same beside a backup follower. Only NoKV runs it.
 *   backed-up  The same while one full backup follows another. Only NoKV runs it.
 *   cache      Replaces one of 200 values of 16 KiB, 1,500 times a second.
 *   orders     Inserts a row and waits for the disk, 500 times a second.
 *   tenants    Creates a database and writes a row, twice a second.
 *
 * docs/reference/benchmarks.md defines the figures.
 *
 *   --better-sqlite3 PATH   the directory of that package, which is left out by default because it may need a compiler
 *   --engines LIST          default NoKV,lmdb,classic-level
 *   --loads LIST            default all
 *   --durable               makes all engines wait for the disk in every load, as NoKV does by default
 *   --sync-ms N             the delay of each sync; default 50
 *   --hashing               keeps 32 password hashes in Node's thread pool during the load
 *   --encrypted             gives NoKV a key for its workdir and its backups; the other engines stay plain
 *   --percent N             the length of each load, in percent of its usual 2 to 4.5 seconds; default 100
 *   --rounds N              default 3
 *   --checkout PATH         the built checkout of NoKV to measure; default this one
 *   --json                  prints each table as one line of JSON
 */

import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt } from '../lib/ycsb.mjs';
import { ENGINES } from './host/engines.mjs';
import { LOADS } from './host/loads.mjs';

const SQLITE = 'better-sqlite3';
const PARTS = join(ROOT, 'scripts/bench/host');

const flags = flagsOf(import.meta.url, {
  'better-sqlite3': { type: 'string' },
  engines: { type: 'string' },
  loads: { type: 'string' },
  'sync-ms': { type: 'string', default: '50' },
  durable: { type: 'boolean', default: false },
  hashing: { type: 'boolean', default: false },
  encrypted: { type: 'boolean', default: false },
  percent: { type: 'string', default: '100' },
  rounds: { type: 'string', default: '3' },
  checkout: { type: 'string', default: ROOT },
  json: { type: 'boolean', default: false },
});
const { engines, loads, syncMs, rounds, ...settings } = orUsage(import.meta.url, () => {
  mustBeBuilt(flags.checkout);
  const bundled = Object.keys(ENGINES).filter((name) => name !== SQLITE);
  return {
    engines: [...namesOf(flags, 'engines', bundled), ...(flags[SQLITE] ? [SQLITE] : [])],
    loads: namesOf(flags, 'loads', Object.keys(LOADS)),
    syncMs: integerOf(flags, 'sync-ms', 0, 1000),
    rounds: integerOf(flags, 'rounds', 1, 1000),
    percent: integerOf(flags, 'percent', 1, 100_000),
    isDurable: flags.durable,
    isHashing: flags.hashing,
    isEncrypted: flags.encrypted,
    checkout: resolve(flags.checkout),
    sqlite: flags[SQLITE] && resolve(flags[SQLITE]),
  };
});

async function compare(base, load, env) {
  const contender = (engine) => async (directory) => {
    const given = JSON.stringify({ ...settings, engine, load, directory });
    const args = [join(PARTS, 'process.mjs'), given];
    return JSON.parse(await outputOf(process.execPath, args, { env }));
  };
  const able = engines.filter((engine) => engine === 'NoKV' || LOADS[load].beside === undefined);
  if (able.length === 0) return;
  const notes = [settings.isHashing && 'with hashing', settings.isEncrypted && 'NoKV with a key'];
  const durability = settings.isDurable || LOADS[load].isDurable ? 'disk' : 'os';
  const title = [load, `durability ${durability}`, `syncs of ${syncMs} ms`, ...notes.filter(Boolean)].join(', ');
  const contenders = Object.fromEntries(able.map((engine) => [engine, contender(engine)]));
  printTable(title, await alternate({ title, rounds, base }, contenders), flags.json);
}

await inTemporaryDirectory(async (base) => {
  const [library, tally] = [join(base, 'slow-syncs.so'), join(base, 'tally')];
  await outputOf('cc', ['-shared', '-fPIC', '-o', library, join(PARTS, 'slow-syncs.c')]);
  writeFileSync(tally, '');
  // The library would not see a sync that goes through io_uring.
  const slow = { LD_PRELOAD: library, SYNC_MS: syncMs, SYNC_TALLY: tally, UV_USE_IO_URING: '0' };
  for (const load of loads) await compare(base, load, { ...process.env, ...slow });
});
