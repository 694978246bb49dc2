/** `nokv bench transfer`: turns the flags into settings, runs the benchmark and publishes the reports. */

import { boolean, integer, option, string } from '@oclif/core/flags';
import { formatDuration } from '../../base/text/units.js';
import {
  benchReportFlags,
  benchRunFlags,
  benchWorkdir,
  checkReports,
  describeMachine,
  MeasuringCommand,
  readText,
} from '../../cli/command/measuring-command.js';
import { bytesFlag, clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { inGroup } from '../../cli/flags/flag-builders.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { connectTo } from '../../library/client/connect-to.js';
import { loadOptions } from '../../library/embedded/open-workdir.js';
import { planReports, publish } from '../../tools/bench/publish.js';
import type { JsonReport } from '../../tools/bench/report.js';
import { TRANSFER_DEFAULTS as DEFAULTS, transferSettings } from '../../tools/bench/transfer-settings.js';
import { runTransfers, type TransferCluster } from '../../tools/bench/transfer.js';
import { reportRegions } from '../../tools/diagnose/region-report.js';

const DATABASE = 'DATABASE';

export default class BenchTransfer extends MeasuringCommand<typeof BenchTransfer> {
  static override summary = 'Benchmark transactions with a bank transfer workload.';

  static override description =
    'Each client repeatedly moves money between two accounts in a transaction, while a reader keeps summing all accounts in a ' +
    'snapshot. The command exits with status 4 if the total changes or a balance disagrees with the acknowledged transfers.\n\n' +
    'The workdir keeps the database of the run. With --cluster, the accounts are spread over all regions and removed at the end; ' +
    'other rows are not touched.';

  static override examples = [
    '<%= config.bin %> bench transfer',
    '<%= config.bin %> bench transfer --cluster 127.0.0.1:20170 --concurrency 256',
    '<%= config.bin %> bench transfer --cluster 127.0.0.1:20170 --cross 10 --duration 1m --json',
  ];

  static override flags = {
    ...benchRunFlags,
    ...clusterFlags,
    ...inGroup('RUN', {
      overwrite: boolean({
        description:
          'replace the workdir even if it holds other files, but never a database that no benchmark created (default: refuse)',
        env: 'NOKV_BENCH_OVERWRITE',
      }),
      accounts: integer({
        description: `number of accounts (default ${DEFAULTS.accounts})`,
        env: 'NOKV_BENCH_ACCOUNTS',
      }),
      cross: string({
        description:
          'percentage of transfers that span two regions; each value is one run (default 0, and also 100 with several regions)',
        env: 'NOKV_BENCH_CROSS',
        helpValue: 'PERCENT[,...]',
      }),
      duration: durationFlag({
        description: `duration of each run (default ${formatDuration(DEFAULTS.durationMs)})`,
        env: 'NOKV_BENCH_DURATION',
      }),
      concurrency: integer({
        description: `number of clients, each with one transfer in flight (default ${DEFAULTS.concurrency})`,
        env: 'NOKV_BENCH_CONCURRENCY',
      }),
      seed: integer({
        description: `random seed for accounts and amounts (default ${DEFAULTS.seed})`,
        env: 'NOKV_BENCH_SEED',
      }),
      'value-size': bytesFlag({
        description: `size of an account's value (default ${DEFAULTS.valueSize} bytes)`,
        env: 'NOKV_BENCH_VALUE_SIZE',
      }),
    }),
    durability: option({
      description:
        'what an acknowledged write survives: os, a process crash; disk, a power loss, as in every cluster (default os)',
      env: 'NOKV_BENCH_DURABILITY',
      options: ['os', 'disk'] as const,
      helpGroup: DATABASE,
    })(),
    options: string({
      description: 'TOML file with database options; flags override it (default none)',
      env: 'NOKV_BENCH_OPTIONS',
      helpValue: 'FILE',
      helpGroup: DATABASE,
    }),
    ...benchReportFlags,
  };

  async run(): Promise<JsonReport> {
    const { flags } = this;
    const { rounds } = flags;
    const options = flags.options === undefined ? {} : await loadOptions(flags.options);
    const settings = transferSettings({
      accounts: flags.accounts,
      concurrency: flags.concurrency,
      durationMs: flags.duration,
      cross: flags.cross,
      valueSize: flags['value-size'],
      seed: flags.seed,
      // A cluster always syncs a write before acknowledging it.
      durability: flags.cluster === undefined ? (flags.durability ?? options.durability ?? 'os') : 'disk',
    });
    const reports = planReports(flags, readText);
    const workdir = benchWorkdir(flags.workdir);
    checkReports(workdir, [flags.csv, flags.html]);
    const request = {
      settings,
      rounds,
      workdir,
      isOverwriting: flags.overwrite,
      options,
      cluster: flags.cluster === undefined ? undefined : this.#cluster(),
    };
    const rows = await runTransfers(request, this.phases(), this.signal);
    const about = { settings: { ...settings, rounds }, machine: describeMachine() };
    return publish('nokv bench transfer', rows, about, reports, this.reported);
  }

  #cluster(): TransferCluster {
    const { flags } = this;
    return {
      connect: () => connectTo(flags),
      regions: async () => reportRegions(await ClusterAdmin.fromFlags(flags).statuses()),
    };
  }
}
