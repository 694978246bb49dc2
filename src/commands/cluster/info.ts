import { causeClause } from '../../base/text/one-statement.js';
import { formatBytes, formatDuration } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { settingFlag } from '../../cli/flags/setting-flag.js';
import { steeringJson, steeringLines } from '../../cli/reports/steering-report.js';
import { historyMsOf } from '../../cluster/rpc/messages/history-window.js';
import { restoreText } from '../../cluster/rpc/messages/restore-state.js';

export default class ClusterInfo extends InspectingCommand<typeof ClusterInfo> {
  static override summary = 'Show the identity, version and settings of a cluster, or change a setting.';
  static override description =
    'Also lists the release of every store and PD member, and the newest cluster version that each supports. --set changes ' +
    'the snapshot rate or the log level without a restart. See docs/operations/upgrading.md and docs/operations/steering.md.';
  static override examples = [
    '<%= config.bin %> cluster info --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster info --json',
    '<%= config.bin %> cluster info --set snapshot-rate=20MiB',
    '<%= config.bin %> cluster info --set log-level=default',
  ];
  static override flags = { set: settingFlag, ...clusterFlags };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { identityText } = await import('../../cluster/rpc/messages/cluster-record.js');
    const { activeSteering, logLevelOf, snapshotRateOf } = await import('../../cluster/rpc/messages/steering.js');
    const [admin, change] = [ClusterAdmin.fromFlags(this.flags), this.flags.set];
    const settings = await (change === undefined ? admin.settingsOfAnyVersion() : admin.steer(change));
    const { name, record, nodes, pdProblem, wallMs } = settings;
    const identity = record.identity === 0 ? null : identityText(record.identity);
    await this.text(`cluster id  ${name}`);
    await this.text(`identity    ${identity ?? 'none yet'}`);
    await this.text(`version     ${record.version}`);
    await this.text(`isolation   ${record.isolation}`);
    await this.text(`history     ${formatDuration(historyMsOf(record))}`);
    const [snapshotRate, logLevel] = [snapshotRateOf(record.steering), logLevelOf(record.steering)];
    const rate =
      snapshotRate === undefined ? 'the --snapshot-rate of each store' : `${formatBytes(snapshotRate)}/s per store`;
    await this.text(`snapshots   ${rate}`);
    await this.text(`log level   ${logLevel ?? 'the --log-level of each node'}`);
    const steering = activeSteering(record.steering, wallMs);
    for (const line of steeringLines(steering)) await this.text(`steering    ${line}`);
    const restore = record.restore.value === 0 ? null : restoreText(record.restore);
    if (restore !== null) await this.text(`restore     ${restore}; clients are refused`);
    for (const { name: node, address, versionMax, nokvVersion, problem } of nodes) {
      const release = nokvVersion === undefined ? '' : `  nokv ${nokvVersion}`;
      const state = problem === '' ? `supports version ${versionMax}` : `cannot be asked: ${causeClause(problem)}`;
      await this.text(`${node.padEnd(10)}  ${address}  ${state}${release}`);
    }
    if (pdProblem !== '') await this.text(`pd          cannot be asked: ${causeClause(pdProblem)}`);
    return {
      cluster_id: name,
      identity,
      version: record.version,
      isolation: record.isolation,
      history_ms: historyMsOf(record),
      snapshot_rate: snapshotRate ?? null,
      log_level: logLevel ?? null,
      ...steeringJson(steering),
      restore,
      nodes: nodes.map((node) => ({
        name: node.name,
        address: node.address,
        version: node.record?.version ?? null,
        supported_version: node.problem === '' ? node.versionMax : null,
        nokv_version: node.nokvVersion ?? null,
        problem: node.problem,
      })),
      pd_problem: pdProblem,
    };
  }
}
