import { string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { clusterFlags, optionalWorkdirFlag } from '../cli/flags/common-flags.js';
import { toggle } from '../cli/flags/flag-builders.js';
import { fetchExpvar } from '../cli/io/expvar.js';
import type { ClusterReport } from '../cli/reports/cluster-stats-text.js';
import { lacksManifest } from '../cli/reports/findings-text.js';
import { UNCOUNTED_GARBAGE } from '../cli/reports/segment-table.js';
import { statsSections } from '../cli/reports/stats-text.js';
import { lazyLogin } from '../cluster/config/secret-file.js';
import { lazyClientTls } from '../cluster/config/tls-files.js';
import { numberAt, type ShownStats } from '../env/metrics/stats-fields.js';
import { readStats } from '../tools/diagnose/inspect/workdir.js';

export default class Stats extends InspectingCommand<typeof Stats> {
  static override summary = 'Print the size, levels, logs and activity of a database or a cluster.';
  static override description =
    'With --workdir, the command reads only the files and takes no lock, so the workdir may be in use or left by a crash. ' +
    'It begins with the rows, size, format and mode, and whether a process has the workdir open. Metrics that only a ' +
    'running process has are left out, and are null in JSON.\n\n' +
    'With --expvar, it queries a running process. With --cluster, it prints the totals of a cluster and the figures of each store. ' +
    'NOKV_CLUSTER applies only if there is neither a workdir nor a metrics address.';
  static override examples = [
    '<%= config.bin %> stats --workdir ./data',
    '<%= config.bin %> stats --expvar 127.0.0.1:6060 --json',
    '<%= config.bin %> stats --cluster 127.0.0.1:20170',
  ];
  static readonly earlierTargets = ['workdir', 'expvar'];
  static override flags = {
    workdir: optionalWorkdirFlag,
    expvar: string({
      description: 'metrics address of a running process; overrides --workdir',
      env: 'NOKV_EXPVAR',
      helpValue: 'URL',
    }),
    ...clusterFlags,
    'no-region-metrics': toggle({
      description: 'omit the metrics of regions',
      env: 'NOKV_NO_REGION_METRICS',
    }),
  };

  override async run(): Promise<ShownStats | ClusterReport> {
    const { workdir, expvar, cluster } = this.flags;
    if (cluster !== undefined) return this.keepAlive(this.#ofCluster());
    if (expvar !== undefined) return this.#ofProcess(expvar);
    if (workdir !== undefined) return this.#ofWorkdir(workdir);
    throw new NokvError('NOKV_INVALID', 'Missing a target', {
      hint: 'Give --workdir DIR, --cluster HOST:PORT, or --expvar with the metrics address of a process',
    });
  }

  async #ofWorkdir(workdir: string): Promise<ShownStats> {
    const { stats, findings } = readStats(workdir);
    if (!this.jsonEnabled()) {
      const { readOverview } = await import('../tools/diagnose/inspect/workdir-overview.js');
      const { overviewLines } = await import('../cli/reports/overview-text.js');
      await this.sections([
        overviewLines(await readOverview(workdir), stats.disk.free_bytes),
        ...(lacksManifest(findings) ? [] : statsSections(stats)),
      ]);
    }
    await this.#explainGarbage(stats);
    await this.showFindings(findings);
    return this.#selected(stats);
  }

  async #ofProcess(address: string): Promise<ShownStats> {
    const stats = await fetchExpvar(address, lazyClientTls(this.flags), lazyLogin(this.flags));
    await this.sections(statsSections(stats));
    await this.#explainGarbage(stats);
    return this.#selected(stats);
  }

  async #explainGarbage(stats: ShownStats): Promise<void> {
    if ((numberAt(stats, 'value_log.live_bytes') ?? 0) > 0) await this.remark(UNCOUNTED_GARBAGE);
  }

  async #ofCluster(): Promise<ClusterReport> {
    const { ClusterSurveyor } = await import('../tools/diagnose/cluster-surveyor.js');
    const { collectClusterStats } = await import('../tools/diagnose/cluster-stats.js');
    const { clusterSample } = await import('../cli/top/cluster-view.js');
    const { clusterSections } = await import('../cli/reports/cluster-stats-text.js');
    const { survey, byStore } = await collectClusterStats(new ClusterSurveyor(this.flags));
    const { top_regions: _, ...totals } = clusterSample(survey);
    const stores = totals.stores.map((store) => {
      const stats = byStore.get(store.id);
      return { ...store, stats: stats === undefined ? null : this.#selected(stats) };
    });
    const report = { ...totals, stores };
    await this.sections(clusterSections(report));
    return report;
  }

  #selected(stats: ShownStats): ShownStats {
    const { region: _, ...rest } = stats;
    return this.flags['no-region-metrics'] ? rest : stats;
  }
}
