/**
 * Measures what encryption costs NoKV and lmdb, in microseconds of CPU time per row, over all threads. Needs a build.
 *
 *   npm run bench:encryption
 *   npm run bench:encryption -- --engines NoKV --rows 1000000
 *
 * Each run is a new process with the default caches and without syncs. A value has 400 bytes that do not compress.
 *
 *   batch         loads all rows in batches of 1,000; for NoKV this includes a full compaction
 *   scan          reads all rows in key order, twice
 *   uniform get   reads random rows of the whole database, after a warm-up
 *   cached get    reads random rows of the first 1,000, after a warm-up
 *   put           awaits one new row at a time
 *
 *   --engines LIST    default NoKV,lmdb
 *   --rows N          default 400,000, which is 2.5 times NoKV's default cache
 *   --rounds N        default 3
 *   --checkout PATH   the built checkout of NoKV to measure; default this one
 *   --json            prints the table as one line of JSON
 */

import { join, resolve } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt } from '../lib/ycsb.mjs';

const PROCESS = join(ROOT, 'scripts/bench/encryption/process.mjs');

const flags = flagsOf(import.meta.url, {
  engines: { type: 'string' },
  rows: { type: 'string', default: '400000' },
  rounds: { type: 'string', default: '3' },
  checkout: { type: 'string', default: ROOT },
  json: { type: 'boolean', default: false },
});
const { engines, rounds, ...settings } = orUsage(import.meta.url, () => {
  mustBeBuilt(flags.checkout);
  return {
    engines: namesOf(flags, 'engines', ['NoKV', 'lmdb']),
    rows: integerOf(flags, 'rows', 1000, 100_000_000),
    rounds: integerOf(flags, 'rounds', 1, 1000),
    checkout: resolve(flags.checkout),
  };
});

const contender = (engine, isEncrypted) => async (directory) => {
  const given = JSON.stringify({ ...settings, engine, isEncrypted, directory });
  return JSON.parse(await outputOf(process.execPath, [PROCESS, given]));
};

await inTemporaryDirectory(async (base) => {
  const contenders = {};
  for (const engine of engines) {
    contenders[`${engine}, plain`] = contender(engine, false);
    contenders[`${engine}, encrypted`] = contender(engine, true);
  }
  const title = `${settings.rows} rows, durability os. Microseconds of CPU time per row`;
  const medians = await alternate({ title, rounds, base }, contenders);
  for (const engine of engines) {
    medians[`${engine}, encrypted / plain`] = mapValues(
      medians[`${engine}, encrypted`],
      (figure, column) => figure / medians[`${engine}, plain`][column],
    );
  }
  printTable(title, medians, flags.json);
});
