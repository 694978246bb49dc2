/** `nokv bench transfer`: flags to settings, settings to rows, rows to reports. */
import { boolean, integer, option, string } from '@oclif/core/flags';
import { planReports, publish } from '../../bench/publish.js';
import type { JsonReport } from '../../bench/report.js';
import { runTransfers, type TransferCluster } from '../../bench/transfer.js';
import { TRANSFER_DEFAULTS as DEFAULTS, transferSettings } from '../../bench/transfer-settings.js';
import { bytesFlag, clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { formatDuration } from '../../cli/format/units.js';
import {
  benchReportFlags,
  benchRunFlags,
  benchWorkdir,
  checkReports,
  describeMachine,
  MeasuringCommand,
  readText,
} from '../../cli/command/measuring-command.js';
import { askCluster } from '../../client/admin/ask-node.js';
import { reportRegions } from '../../tools/diagnose/region-report.js';
import { connectTo, credentialsOf, nodesOf } from '../../client/connect-to.js';
import { loadOptions } from '../../api/open-workdir.js';

const RUN = 'RUN';
const DATABASE = 'DATABASE';

export default class BenchTransfer extends MeasuringCommand<typeof BenchTransfer> {
  static override summary = 'Measure transactions that move money between accounts';

  static override description = `N clients move money between two accounts each, one transaction after the other, while a reader adds up all
accounts as of one moment, again and again. When money has come or gone, or an account has something else than was
acknowledged, the command ends with status 4. The workdir is left as the database of the run. With --cluster the accounts
are spread over all regions, and removed at the end; other rows are let be.`;

  static override examples = [
    '<%= config.bin %> bench transfer',
    '<%= config.bin %> bench transfer --cluster 127.0.0.1:20170 --concurrency 256',
    '<%= config.bin %> bench transfer --cluster 127.0.0.1:20170 --cross 10 --duration 1m --json',
  ];

  static override flags = {
    ...benchRunFlags,
    ...clusterFlags,
    overwrite: boolean({
      description: 'replace whatever the workdir holds (default: refuse)',
      env: 'NOKV_BENCH_OVERWRITE',
      helpGroup: RUN,
    }),
    accounts: integer({
      description: `accounts (default ${DEFAULTS.accounts})`,
      env: 'NOKV_BENCH_ACCOUNTS',
      helpGroup: RUN,
    }),
    cross: string({
      description:
        'of 100 transfers so many are between two regions; several: one after the other (default 0, and 100 if there are regions)',
      env: 'NOKV_BENCH_CROSS',
      helpValue: 'PERCENT[,...]',
      helpGroup: RUN,
    }),
    duration: durationFlag({
      description: `how long each is measured (default ${formatDuration(DEFAULTS.durationMs)})`,
      env: 'NOKV_BENCH_DURATION',
      helpGroup: RUN,
    }),
    concurrency: integer({
      description: `clients, each with one transfer under way (default ${DEFAULTS.concurrency})`,
      env: 'NOKV_BENCH_CONCURRENCY',
      helpGroup: RUN,
    }),
    seed: integer({
      description: `seed of accounts and amounts (default ${DEFAULTS.seed})`,
      env: 'NOKV_BENCH_SEED',
      helpGroup: RUN,
    }),
    'value-size': bytesFlag({
      description: `size of the row of an account (default ${DEFAULTS.valueSize} bytes)`,
      env: 'NOKV_BENCH_VALUE_SIZE',
      helpGroup: RUN,
    }),
    durability: option({
      description:
        'os: acknowledged survives a crash of the process; disk: it is synced, as in every cluster (default os)',
      env: 'NOKV_BENCH_DURABILITY',
      options: ['os', 'disk'] as const,
      helpGroup: DATABASE,
    })(),
    options: string({
      description: 'TOML file with options of the database; flags win (default none)',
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
      // A cluster acknowledges nothing that is not on disk.
      durability:
        flags.cluster === undefined ? (flags.durability ?? options.durability ?? 'os') : 'disk',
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
    const rows = await runTransfers(request, await this.phases(), this.signal);
    const about = { settings: { ...settings, rounds }, machine: describeMachine() };
    return publish('nokv bench transfer', rows, about, reports, this.reported);
  }

  #cluster(): TransferCluster {
    const { flags } = this;
    return {
      connect: () => connectTo(flags),
      regions: async () => reportRegions(await askCluster(nodesOf(flags), credentialsOf(flags))),
    };
  }
}
