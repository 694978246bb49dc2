import { string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { fetchExpvar } from '../cli/io/expvar.js';
import { clusterFlags, optionalWorkdirFlag } from '../cli/flags/common-flags.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { levelTables, statsLines } from '../cli/reports/stats-text.js';
import { lazyLogin } from '../config/secret-file.js';
import { lazyClientTls } from '../config/tls-files.js';
import { readStats } from '../diagnose/inspect/workdir.js';
import type { ShownStats } from '../metrics/stats-fields.js';

export default class Stats extends InspectingCommand<typeof Stats> {
  static override summary = 'Print the levels, logs, caches and activity of a database.';
  static override description =
    'With --workdir, the command reads only the files and takes no lock, so the workdir may be in use or left by a crash. Metrics ' +
    'that only a running process has are "-", or null in JSON. With --expvar, it queries a running process.';
  static override examples = [
    '<%= config.bin %> stats --workdir ./data',
    '<%= config.bin %> stats --expvar 127.0.0.1:6060 --json',
  ];
  static override flags = {
    workdir: optionalWorkdirFlag,
    expvar: string({
      description: 'metrics address of a running process; overrides --workdir',
      env: 'NOKV_EXPVAR',
      helpValue: 'URL',
    }),
    user: clusterFlags.user,
    password: clusterFlags.password,
    'password-file': clusterFlags['password-file'],
    'tls-ca': clusterFlags['tls-ca'],
    'tls-cert': clusterFlags['tls-cert'],
    'tls-key': clusterFlags['tls-key'],
    'no-region-metrics': toggle({
      description: 'omit the metrics of regions',
      env: 'NOKV_NO_REGION_METRICS',
    }),
  };

  override async run(): Promise<ShownStats> {
    const { workdir, expvar } = this.flags;
    const read =
      expvar === undefined
        ? fromWorkdir(workdir)
        : { stats: await fetchExpvar(expvar, lazyClientTls(this.flags), lazyLogin(this.flags)) };
    const stats: ShownStats = this.flags['no-region-metrics']
      ? withoutRegions(read.stats)
      : read.stats;
    for (const { columns, rows } of levelTables(stats)) {
      await this.table(columns, rows);
      await this.text('');
    }
    for (const line of statsLines(stats)) await this.text(line);
    await this.showFindings('findings' in read ? read.findings : []);
    return stats;
  }
}

function fromWorkdir(workdir: string | undefined): ReturnType<typeof readStats> {
  if (workdir !== undefined) return readStats(workdir);
  throw new NokvError(
    'NOKV_INVALID',
    'Cannot print stats: either --workdir or --expvar must be specified',
    {
      hint: 'Give the directory of a database, or the address of a running one',
    },
  );
}

function withoutRegions(stats: ShownStats): ShownStats {
  const rest: Record<string, unknown> = { ...stats };
  delete rest['region'];
  return rest;
}
