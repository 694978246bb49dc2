import { causeClause } from '../../base/text/one-statement.js';
import { formatDuration } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { historyMsOf } from '../../cluster/rpc/messages/history-window.js';
import { restoreText } from '../../cluster/rpc/messages/restore-state.js';

export default class ClusterInfo extends InspectingCommand<typeof ClusterInfo> {
  static override summary = 'Show the identity, version and settings of a cluster.';
  static override description =
    'Also lists the release of every store and PD member, and the newest cluster version that each supports. See ' +
    'docs/operations/upgrading.md.';
  static override examples = [
    '<%= config.bin %> cluster info --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster info --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { identityText } = await import('../../cluster/rpc/messages/cluster-record.js');
    const settings = await ClusterAdmin.fromFlags(this.flags).settingsOfAnyVersion();
    const { name, record, nodes, pdProblem } = settings;
    const identity = record.identity === 0 ? null : identityText(record.identity);
    await this.text(`cluster id  ${name}`);
    await this.text(`identity    ${identity ?? 'none yet'}`);
    await this.text(`version     ${record.version}`);
    await this.text(`isolation   ${record.isolation}`);
    await this.text(`history     ${formatDuration(historyMsOf(record))}`);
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
