/**
 * Measures the YCSB workloads in NoKV, LMDB, LevelDB, RocksDB, Pebble and Badger in alternating rounds, and prints the
 * medians. Needs a build and Go.
 *
 *   npm run bench:rivals
 *   npm run bench:rivals -- --reads borrowed --only scans,large --against ../older-checkout
 *
 * There is one table for owned reads, which are the default calls, and one for borrowed reads, which return reused
 * memory. NoKV runs on one thread; the Go engines use all cores. rivals/ycsb/main.go lists their settings.
 *
 * Every run has a process of its own. C runs directly after the load, and A after C. E, the small values and the large
 * values each start from a new load.
 *
 *   --reads LIST        owned, borrowed; default both
 *   --only LIST         main (load, C, A), scans (E), large (C, 4 KiB), small (C, 64 B), mixed (B, D, F); default the
 *                       first three
 *   --records N         default 1000000; large uses a quarter
 *   --operations N      per workload, default 1000000; scans uses a fifth
 *   --rounds N          default 3
 *   --readers N         also measures NoKV with N reader threads
 *   --value-data KIND   random (default), or json, for which all engines use their default compression
 *   --against DIR       also measures another built checkout, on one thread, with owned gets and borrowed scans
 *   --rocksdb-js PATH   also measures RocksDB; the directory of the package @harperfast/rocksdb-js
 *   --without-go        leaves out Pebble and Badger
 *   --json              prints each table as one line of JSON
 *
 * The databases are created in TMPDIR, and each round's figures go to standard error.
 */

import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, namesOf, orUsage } from '../lib/usage.mjs';
import { buildGoProgram, mustBeBuilt, mustHaveGo, rocksDbJsOf, runGo, runNokv } from '../lib/ycsb.mjs';

/**
 * Each part loads a new database. `columns` maps the workloads that it reports to their columns in the table. Workload
 * C runs first, so that it starts with a cold cache.
 */
const PARTS = {
  main: { workloads: 'CA', columns: { load: 'load', A: 'A', C: 'C' } },
  mixed: { workloads: 'BFD', columns: { B: 'B', D: 'D', F: 'F' } },
  scans: { workloads: 'E', columns: { E: 'E' }, operationsShare: 1 / 5 },
  small: { workloads: 'C', columns: { C: 'C, 64 B' }, valueBytes: 64 },
  large: { workloads: 'C', columns: { C: 'C, 4 KiB' }, valueBytes: 4096, recordsShare: 1 / 4 },
};
const COLUMNS = ['load', 'A', 'B', 'C', 'D', 'E', 'F', 'C, 64 B', 'C, 4 KiB'];
/** Pebble takes its memtables out of its cache, so it gets two of them on top of NoKV's 512 MiB. */
const GO = { Pebble: ['--engine', 'pebble', '--cache-mb', 640], Badger: ['--engine', 'badger'] };
const OTHER = 'other build';

const flags = flagsOf(import.meta.url, {
  reads: { type: 'string', default: 'owned,borrowed' },
  only: { type: 'string', default: 'main,scans,large' },
  records: { type: 'string', default: '1000000' },
  operations: { type: 'string', default: '1000000' },
  rounds: { type: 'string', default: '3' },
  readers: { type: 'string', default: '0' },
  'value-data': { type: 'string', default: 'random' },
  against: { type: 'string' },
  'rocksdb-js': { type: 'string' },
  'without-go': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  const given = {
    modes: namesOf(flags, 'reads', ['borrowed', 'owned']),
    parts: namesOf(flags, 'only', Object.keys(PARTS)),
    records: integerOf(flags, 'records', 100, 50_000_000),
    operations: integerOf(flags, 'operations', 100, 50_000_000),
    rounds: integerOf(flags, 'rounds', 1, 100),
    readers: integerOf(flags, 'readers', 0, 64),
    rocksDbJs: rocksDbJsOf(flags),
    against: flags.against === undefined ? undefined : mustBeBuilt(flags.against),
  };
  if (!['random', 'json'].includes(flags['value-data'])) throw new RangeError('--value-data must be random or json');
  mustBeBuilt(ROOT);
  if (!flags['without-go']) mustHaveGo();
  return given;
});

/** The engines for Node. The benchmark reads only owned values from them. */
const NODE = ['lmdb', 'classic-level', ...(settings.rocksDbJs === undefined ? [] : ['rocksdb-js'])];
const NOKV = { NoKV: [] };
if (settings.readers > 0) NOKV[`NoKV, --readers ${settings.readers}`] = ['--readers', settings.readers];

/** Returns the flags of a part, which both programs understand. An older build may not know --value-data. */
function argumentsOf({ workloads, valueBytes = 1000, recordsShare = 1, operationsShare = 1 }) {
  return [
    ...['--workloads', workloads, '--value-size', valueBytes],
    ...['--records', Math.round(settings.records * recordsShare)],
    ...['--operations', Math.round(settings.operations * operationsShare)],
    ...(flags['value-data'] === 'json' ? ['--value-data', 'json'] : []),
  ];
}

function contendersOf(part, goProgram) {
  const contenders = {};
  const add = (name, run, program, args, cwd) => {
    contenders[name] = async (directory) => {
      const rows = await run(program, directory, [...argumentsOf(part), ...args], cwd);
      const shown = rows.filter(({ workload }) => workload in part.columns);
      return Object.fromEntries(shown.map((row) => [part.columns[row.workload], Math.round(row.ops_per_sec) / 1000]));
    };
  };
  for (const mode of settings.modes) {
    for (const [name, args] of Object.entries(NOKV)) add(`${name}, ${mode}`, runNokv, ROOT, [...args, '--reads', mode]);
    for (const name of mode === 'owned' ? NODE : []) {
      add(
        `${name}, ${mode}`,
        runNokv,
        ROOT,
        ['--engines', name],
        name === 'rocksdb-js' ? settings.rocksDbJs : undefined,
      );
    }
    for (const [name, args] of Object.entries(goProgram === undefined ? {} : GO)) {
      add(`${name}, ${mode}`, runGo, goProgram, mode === 'owned' ? [...args, '--keep'] : args);
    }
  }
  if (settings.against !== undefined) add(OTHER, runNokv, settings.against, []);
  return contenders;
}

/** Returns the rows of one table: the figures of a read mode, followed by NoKV's ratios. */
function tableOf(medians, mode) {
  const rows = {};
  for (const name of [...Object.keys(NOKV), ...NODE, ...Object.keys(GO), OTHER]) {
    const figures = medians[name === OTHER ? name : `${name}, ${mode}`];
    if (figures === undefined) continue;
    const columns = COLUMNS.filter((column) => column in figures);
    rows[name] = Object.fromEntries(columns.map((column) => [column, figures[column]]));
  }
  const ratios = (name, others) =>
    mapValues(rows[name], (own, column) => own / Math.max(...others.map((one) => rows[one][column])));
  for (const name of Object.keys(NOKV)) {
    if ('lmdb' in rows) rows[`${name} / best Node`] = ratios(name, NODE);
    if ('Pebble' in rows) rows[`${name} / best Go`] = ratios(name, Object.keys(GO));
  }
  if (OTHER in rows) rows[`NoKV / ${OTHER}`] = ratios('NoKV', [OTHER]);
  return rows;
}

await inTemporaryDirectory(async (base) => {
  const goProgram = flags['without-go'] ? undefined : await buildGoProgram(base);
  const medians = {};
  for (const title of settings.parts) {
    const contenders = contendersOf(PARTS[title], goProgram);
    const found = await alternate({ title, rounds: settings.rounds, base }, contenders);
    for (const [name, figures] of Object.entries(found)) medians[name] = { ...medians[name], ...figures };
  }
  for (const mode of settings.modes) {
    printTable(`Thousand operations per second, ${mode} reads, durability os`, tableOf(medians, mode), flags.json);
  }
});
