/** `nokv bench ycsb`: turns the flags into settings, runs the benchmark and publishes the reports. */

import { basename } from 'node:path';
import { boolean, integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import {
  benchReportFlags,
  benchRunFlags,
  benchWorkdir,
  checkReports,
  describeMachine,
  MeasuringCommand,
  readText,
} from '../../cli/command/measuring-command.js';
import { bytesFlag, clusterFlags } from '../../cli/flags/common-flags.js';
import { inGroup } from '../../cli/flags/flag-builders.js';
import { hasWorkdirKey } from '../../cli/flags/key-flags.js';
import { connectTo } from '../../library/client/connect-to.js';
import { loadOptions } from '../../library/embedded/open-workdir.js';
import { READ_MODES } from '../../tools/bench/engine.js';
import {
  checkInstalled,
  checkTransactions,
  ENGINE_NAMES,
  type EngineName,
  parseEngines,
  withoutReaders,
} from '../../tools/bench/engines.js';
import { planReports, publish } from '../../tools/bench/publish.js';
import type { JsonReport } from '../../tools/bench/report.js';
import type { BenchRow } from '../../tools/bench/rows.js';
import { DEFAULTS, type GivenSettings, resolveSettings } from '../../tools/bench/settings.js';
import { VALUE_DATA } from '../../tools/bench/values.js';
import { DISTRIBUTIONS } from '../../tools/bench/workloads.js';
import { runHere, runYcsb } from '../../tools/bench/ycsb.js';

const number = (text: string): Promise<number> => {
  const value = Number(text);
  if (text.trim() !== '' && Number.isFinite(value)) return Promise.resolve(value);
  return Promise.reject(new NokvError('NOKV_INVALID', `Cannot read number "${text}"`, { hint: 'Write it like 0.99' }));
};

export default class BenchYcsb extends MeasuringCommand<typeof BenchYcsb> {
  static override summary = 'Benchmark NoKV and other engines with the YCSB workloads.';

  static override description =
    'The command loads rows, then runs the workloads A to G or a custom mix on each engine, with concurrent clients in this ' +
    'process. Keys, values and operations are generated before timing starts. The engine "null" measures the harness itself.\n\n' +
    'The workdir keeps the NoKV database of the last run. Other engines use WORKDIR.rivals, which is removed afterwards. Either ' +
    'directory is refused if it holds other data or is in use. With --cluster or NOKV_CLUSTER, one client measures the cluster. ' +
    'The command replaces only the rows that a benchmark wrote, and leaves its own rows behind. Their keys start with "user".';

  static override examples = [
    '<%= config.bin %> bench ycsb --records 100000 --operations 100000 --workloads AC',
    '<%= config.bin %> bench ycsb --engines nokv,lmdb --rounds 3 --html report.html',
    '<%= config.bin %> bench ycsb --mix read=50,update=30,scan=20 --rate 20000 --json',
    '<%= config.bin %> bench ycsb --cluster 127.0.0.1:20170 --workloads F --transactions',
    '<%= config.bin %> bench ycsb --compare base.json --fail-over 10%',
  ];

  static override flags = {
    ...benchRunFlags,
    ...clusterFlags,
    ...inGroup('RUN', {
      overwrite: boolean({
        description:
          'replace the workdir and WORKDIR.rivals even if they hold other files, but never a database that no benchmark created; ' +
          'with --cluster, allow the first run on a cluster that has other keys that start with "user"; those keys stay, and later runs ' +
          'there do not need the flag (default false)',
        env: 'NOKV_BENCH_OVERWRITE',
      }),
      workloads: string({
        description: `workloads to run: letters from A to G, with or without commas (default ${DEFAULTS.workloads})`,
        env: 'NOKV_BENCH_WORKLOADS',
        helpValue: 'LETTERS',
      }),
      mix: string({
        description: 'custom workload: weights for read, update, insert, scan and rmw (default none)',
        env: 'NOKV_BENCH_MIX',
        helpValue: 'WEIGHTS',
      }),
      distribution: option({
        description: 'key distribution of --mix (default zipfian)',
        env: 'NOKV_BENCH_DISTRIBUTION',
        options: DISTRIBUTIONS,
      })(),
      'property-file': string({
        description: 'YCSB core property file with a workload and settings; flags override it (default none)',
        env: 'NOKV_BENCH_PROPERTY_FILE',
        helpValue: 'FILE',
      }),
      records: integer({
        description: `number of rows to load (default ${DEFAULTS.records})`,
        env: 'NOKV_BENCH_RECORDS',
      }),
      operations: integer({
        description: `number of operations per workload (default ${DEFAULTS.operations})`,
        env: 'NOKV_BENCH_OPERATIONS',
      }),
      warmup: integer({
        description: `number of unmeasured operations before each workload (default ${DEFAULTS.warmup})`,
        env: 'NOKV_BENCH_WARMUP',
      }),
      concurrency: integer({
        description: `number of clients, each with one operation in flight (default ${DEFAULTS.concurrency})`,
        env: 'NOKV_BENCH_CONCURRENCY',
      }),
      readers: integer({
        description: 'number of NoKV reader threads in addition to the writing thread (default 0)',
        env: 'NOKV_BENCH_READERS',
      }),
      rate: integer({
        description:
          'total operations per second, with latency measured from the scheduled start; 0 means unlimited (default 0)',
        env: 'NOKV_BENCH_RATE',
      }),
      fresh: boolean({
        description: 'load a new database for every workload (default: load once, and run workloads with inserts last)',
        env: 'NOKV_BENCH_FRESH',
      }),
      'no-settle': boolean({
        description: 'start each workload while flushes and compactions still run (default: wait for them)',
        env: 'NOKV_BENCH_NO_SETTLE',
      }),
      transactions: boolean({
        description: 'run each read-modify-write as a transaction, retried on conflict (default: a read, then a write)',
        env: 'NOKV_BENCH_TRANSACTIONS',
      }),
      seed: integer({
        description: `random seed for keys, values and operations (default ${DEFAULTS.seed})`,
        env: 'NOKV_BENCH_SEED',
      }),
    }),
    ...inGroup('DATA', {
      'value-size': bytesFlag({
        description: `value size, or its mean (default ${DEFAULTS.valueSize} bytes)`,
        env: 'NOKV_BENCH_VALUE_SIZE',
      }),
      'value-dist': option({
        description: 'distribution of value sizes (default fixed)',
        env: 'NOKV_BENCH_VALUE_DIST',
        options: ['fixed', 'uniform', 'normal', 'percentile'] as const,
      })(),
      'value-min': bytesFlag({
        description: 'minimum value size (default: --value-size)',
        env: 'NOKV_BENCH_VALUE_MIN',
      }),
      'value-max': bytesFlag({
        description: 'maximum value size (default: --value-size)',
        env: 'NOKV_BENCH_VALUE_MAX',
      }),
      'value-std': bytesFlag({
        description: 'standard deviation of the normal distribution (default: a quarter of --value-size)',
        env: 'NOKV_BENCH_VALUE_STD',
      }),
      'value-percentiles': string({
        description: 'sizes in bytes at percentiles, such as 50:256,90:512,99:1024 (default none)',
        env: 'NOKV_BENCH_VALUE_PERCENTILES',
      }),
      'value-data': option({
        description: 'content of the values: random bytes, or JSON text that compresses to about half (default random)',
        env: 'NOKV_BENCH_VALUE_DATA',
        options: VALUE_DATA,
      })(),
      'value-compressibility': string({
        description: 'compressible fraction of each value, 0 to 1 (default 0)',
        env: 'NOKV_BENCH_VALUE_COMPRESSIBILITY',
      }),
      'insert-order': option({
        description: 'order of the loaded keys: hashed is random, and ordered is ascending (default hashed)',
        env: 'NOKV_BENCH_INSERT_ORDER',
        options: ['hashed', 'ordered'] as const,
      })(),
      theta: string({
        description: 'exponent of the zipfian distribution, above 0 and below 1 (default 0.99)',
        env: 'NOKV_BENCH_THETA',
      }),
      'hot-records': string({
        description: 'for hotspot, the fraction of records that are hot, 0 to 1 (default 0.2)',
        env: 'NOKV_BENCH_HOT_RECORDS',
      }),
      'hot-operations': string({
        description: 'for hotspot, the fraction of operations on hot records, 0 to 1 (default 0.8)',
        env: 'NOKV_BENCH_HOT_OPERATIONS',
      }),
      'scan-length': integer({
        description: `maximum rows per scan; lengths are uniform from 1 (default ${DEFAULTS.scanLength})`,
        env: 'NOKV_BENCH_SCAN_LENGTH',
      }),
    }),
    ...inGroup('ENGINE', {
      engines: string({
        description: `engines to measure, from ${ENGINE_NAMES.join(', ')}`,
        env: 'NOKV_BENCH_ENGINES',
        helpValue: 'NAMES',
        default: 'nokv',
      }),
      durability: option({
        description: 'what an acknowledged write survives: os, a process crash; disk, a power loss (default os)',
        env: 'NOKV_BENCH_DURABILITY',
        options: ['os', 'disk'] as const,
      })(),
      reads: option({
        description:
          "whether NoKV's gets and scans return reused memory or values of their own (default: owned gets, borrowed scans)",
        env: 'NOKV_BENCH_READS',
        options: READ_MODES,
      })(),
      memtable: option({
        description: "index structure of NoKV's memtables (default art)",
        env: 'NOKV_BENCH_MEMTABLE',
        options: ['art', 'skiplist'] as const,
      })(),
      'cache-mb': integer({
        description: `block cache in MiB, where an engine has one (default ${DEFAULTS.cacheMb})`,
        env: 'NOKV_BENCH_CACHE_MB',
        min: 0,
        max: 4095,
      }),
      'memtable-mb': integer({
        description: `write buffer in MiB, where an engine has one (default ${DEFAULTS.memtableMb})`,
        env: 'NOKV_BENCH_MEMTABLE_MB',
        min: 1,
        max: 1024,
      }),
      'value-threshold': bytesFlag({
        description: `size from which NoKV stores values in the value log (default ${DEFAULTS.valueThreshold} bytes)`,
        env: 'NOKV_BENCH_VALUE_THRESHOLD',
      }),
      options: string({
        description: 'TOML file with NoKV options; flags override it (default none)',
        env: 'NOKV_BENCH_OPTIONS',
        helpValue: 'FILE',
      }),
    }),
    ...benchReportFlags,
  };

  async run(): Promise<JsonReport> {
    const { flags } = this;
    const engines = this.#engines();
    const connect = flags.cluster === undefined ? undefined : () => connectTo(flags);
    const { settings, ignoredProperties } = resolveSettings(await this.#given());
    if (settings.transactions === true) checkTransactions(engines);
    const readingAlone = settings.readers === undefined ? [] : withoutReaders(engines);
    const reports = planReports(flags, readText);
    const workdir = benchWorkdir(flags.workdir);
    checkReports(workdir, [flags.csv, flags.html]);
    const moduleDirectory = process.cwd();
    for (const name of ignoredProperties) this.note(`property ${name} is not supported, and is ignored`);
    for (const name of readingAlone) this.note(`${name} reads on one thread, and ignores --readers`);
    await checkInstalled(engines, moduleDirectory);

    const progress = this.phases();
    const { rounds } = flags;
    // With an exported NOKV_CLUSTER, the user may have meant a workdir, so the flag must not admit a load to an
    // application's cluster.
    const isOverwriting = flags.overwrite && (connect === undefined || this.isGiven('cluster'));
    const request = { settings, engines, rounds, workdir, isOverwriting, moduleDirectory, connect };
    let rows: BenchRow[];
    try {
      rows = await runYcsb(request, (run) => runHere(run, progress, this.signal));
    } finally {
      progress.end();
    }
    const about = { settings: { ...settings, engines, rounds }, machine: describeMachine() };
    return publish('nokv bench ycsb', rows, about, reports, this.reported);
  }

  #engines(): EngineName[] {
    const { flags } = this;
    if (flags.cluster === undefined) return checkEncryptable(parseEngines(flags.engines));
    if (flags.engines === 'nokv') return ['cluster'];
    throw new NokvError('NOKV_INVALID', 'Cannot measure other engines together with a cluster', {
      hint: 'Omit --engines or --cluster',
    });
  }

  async #given(): Promise<GivenSettings> {
    const { flags } = this;
    const file = flags['property-file'];
    const optional = (text: string | undefined): Promise<number> | undefined =>
      text === undefined ? undefined : number(text);
    return {
      workloads: flags.workloads,
      mix: flags.mix,
      distribution: flags.distribution,
      propertyFile: file === undefined ? undefined : { name: basename(file), text: readText(file) },
      records: flags.records,
      operations: flags.operations,
      concurrency: flags.concurrency,
      warmup: flags.warmup,
      readers: flags.readers,
      rate: flags.rate,
      seed: flags.seed,
      insertOrder: flags['insert-order'],
      theta: await optional(flags.theta),
      hotRecords: await optional(flags['hot-records']),
      hotOperations: await optional(flags['hot-operations']),
      scanLength: flags['scan-length'],
      valueSize: flags['value-size'],
      valueDistribution: flags['value-dist'],
      valueMin: flags['value-min'],
      valueMax: flags['value-max'],
      valueDeviation: flags['value-std'],
      valuePercentiles: flags['value-percentiles'],
      compressibility: await optional(flags['value-compressibility']),
      valueData: flags['value-data'],
      fresh: flags.fresh,
      settle: !flags['no-settle'],
      reads: flags.reads,
      transactions: flags.transactions,
      // A cluster always syncs a write before acknowledging it.
      durability: flags.cluster === undefined ? flags.durability : 'disk',
      memtable: flags.memtable,
      cacheMb: flags['cache-mb'],
      memtableMb: flags['memtable-mb'],
      valueThreshold: flags['value-threshold'],
      options: flags.options === undefined ? undefined : await loadOptions(flags.options),
    };
  }
}

/**
 * Only NoKV would use the key, so the comparison would be between encrypted and plain files. @throws NokvError
 * NOKV_INVALID
 */
function checkEncryptable(engines: EngineName[]): EngineName[] {
  if (!hasWorkdirKey() || engines.every((engine) => engine === 'nokv')) return engines;
  throw new NokvError('NOKV_INVALID', 'Cannot measure other engines with an encryption key', {
    hint: 'Omit --engines, or give --encryption-key-file none',
  });
}
