/**
 * Measures the disk size, load, gets and scans of real JSON in NoKV, classic-level, Pebble and LMDB. Needs a build and
 * Go.
 *
 *   npm run bench:json
 *   npm run bench:json -- --file Packages --without-go
 *
 * The data are Debian's package descriptions from the lists that apt keeps on this machine: once as rows of one package
 * (about 1 KB), and once as documents of 20 packages (about 17 KB). All engines use their default compression. The
 * figures are medians of alternating rounds. Each data set has two tables. In the first, the values are bytes. In the
 * second, they are objects, which the JSON encoding of each engine for Node converts.
 *
 *   load               16 clients put the rows in random order, without syncs, into a write buffer of 64 MiB
 *   load and compact   the same, until a full compaction has ended
 *   disk / data        the size of the closed, compacted database per byte of keys and values, without Pebble's
 *                      recycled logs
 *   get, scan          one thread reads every row once, in random or key order, from a newly opened database in the
 *                      page cache
 *   borrowed           the same reads with reused memory
 *
 *   --file FILE     a package list to use instead, such as the file Packages of a Debian archive
 *   --values LIST   bytes, decoded; default both
 *   --packages N    uses only the first N packages
 *   --copies N      stores the data N times under different keys, default 4
 *   --cache-mb N    for each engine, default 64
 *   --rounds N      default 3
 *   --without-go    leaves out Pebble
 *   --json          prints each table as one line of JSON
 */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { NO_LISTS, packageLists } from '../lib/apt-lists.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { buildGoProgram, mustBeBuilt, mustHaveGo, runGo } from '../lib/ycsb.mjs';
import { readPackages, writeRows } from './json/data-set.mjs';

/** The packages in each value, by the name of the data set. */
const SHAPES = { Rows: 1, Documents: 20 };
const DISK = 'disk / data';

const flags = flagsOf(import.meta.url, {
  file: { type: 'string' },
  values: { type: 'string', default: 'bytes,decoded' },
  packages: { type: 'string', default: '1000000' },
  copies: { type: 'string', default: '4' },
  'cache-mb': { type: 'string', default: '64' },
  rounds: { type: 'string', default: '3' },
  'without-go': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  const given = {
    lists: flags.file === undefined ? packageLists() : [flags.file],
    values: [...new Set(flags.values.split(','))],
    packagesMax: integerOf(flags, 'packages', 1, 1_000_000),
    copies: integerOf(flags, 'copies', 1, 30),
    cacheMb: integerOf(flags, 'cache-mb', 1, 4095),
    rounds: integerOf(flags, 'rounds', 1, 100),
  };
  if (!given.values.every((name) => ['bytes', 'decoded'].includes(name))) {
    throw new RangeError('--values takes bytes, decoded');
  }
  given.hasGo = !flags['without-go'] && given.values.includes('bytes');
  if (given.lists.length === 0) throw new RangeError(`${NO_LISTS} Or give --file.`);
  if (statSync(given.lists[0], { throwIfNoEntry: false })?.isFile() !== true) {
    throw new RangeError(`${given.lists[0]} is not a file`);
  }
  mustBeBuilt(ROOT);
  if (given.hasGo) mustHaveGo();
  return given;
});

/** Converts what json/run-engine.mjs or the Go program has printed into the columns of the table. */
function figuresOf({ disk_bytes: diskBytes, ...rates }, dataBytes) {
  const columns = {
    load: 'load',
    compacted: 'load and compact',
    get_owned: 'get',
    get_borrowed: 'get, borrowed',
    scan_owned: 'scan',
    scan_borrowed: 'scan, borrowed',
  };
  const shown = Object.entries(columns)
    .filter(([name]) => name in rates)
    .map(([name, column]) => [column, rates[name] / 1000]);
  return { [DISK]: diskBytes / dataBytes, ...Object.fromEntries(shown) };
}

function contendersOf(values, file, dataBytes, goProgram) {
  const inNode = (engine) => async (directory) => {
    const script = join(ROOT, 'scripts/bench/json/run-engine.mjs');
    const args = [script, engine, directory, file, settings.cacheMb, values];
    return figuresOf(JSON.parse(await outputOf(process.execPath, args)), dataBytes);
  };
  const contenders = { NoKV: inNode('nokv'), 'classic-level': inNode('classic-level') };
  if (values === 'decoded') return { ...contenders, lmdb: inNode('lmdb') };
  if (goProgram === undefined) return contenders;
  const args = ['--engine', 'pebble', '--rows', file, '--cache-mb', settings.cacheMb];
  const Pebble = async (directory) => figuresOf((await runGo(goProgram, directory, args))[0], dataBytes);
  return { ...contenders, Pebble };
}

/** Returns NoKV's ratios to the smallest disk size and to the highest rates of the other engines. */
function ratiosOf({ NoKV, ...others }) {
  return mapValues(NoKV, (own, column) => {
    const figures = Object.values(others).map((row) => row[column]);
    return own / (column === DISK ? Math.min(...figures) : Math.max(...figures));
  });
}

await inTemporaryDirectory(async (base) => {
  const packages = await readPackages(settings.lists, settings.packagesMax);
  const goProgram = settings.hasGo ? await buildGoProgram(base) : undefined;
  const file = join(base, 'rows.tsv');
  for (const [title, packagesPerValue] of Object.entries(SHAPES)) {
    const { rows, dataBytes } = writeRows(file, packages, packagesPerValue, settings.copies);
    for (const values of settings.values) {
      const contenders = contendersOf(values, file, dataBytes, goProgram);
      const medians = await alternate({ title, rounds: settings.rounds, base }, contenders);
      printTable(
        `${title}${values === 'decoded' ? ', decoded' : ''}: ${rows} of ${Math.round(dataBytes / rows)} bytes, durability os. Rates in thousands per second`,
        { ...medians, 'NoKV / best': ratiosOf(medians) },
        flags.json,
      );
    }
  }
});
