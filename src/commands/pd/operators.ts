import { formatDuration } from '../../base/text/units.js';
import { CopyingCommand } from '../../cli/command/copying-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import type { ReportedOperator } from '../../cluster/rpc/messages/pd.js';

export default class PdOperators extends CopyingCommand<typeof PdOperators> {
  static override summary = 'List the operators that PD runs, and their reasons.';
  static override description =
    'An operator is a scheduling step, such as moving a replica or a leader. The list has the running, planned and blocked ' +
    'operators, and the last hundred that finished. The progress of each copy follows. --cluster takes the address of any store or ' +
    'PD member. See docs/operations/balancing.md.';
  static override examples = [
    '<%= config.bin %> pd operators --cluster 127.0.0.1:20170',
    '<%= config.bin %> pd operators --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<Record<'operators' | 'snapshots', readonly object[]>> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { copyOf, snapshotJson } = await import('../../tools/diagnose/snapshot-report.js');
    const { operators, snapshots = [] } = await ClusterAdmin.fromFlags(this.flags).stores();
    if (operators.length === 0) {
      await this.text('nothing to do');
    } else {
      await this.table(
        ['STATE', 'WHAT', 'REGION', 'FROM', 'TO', 'TOOK', 'WHY'],
        operators.map((operator) => [
          operator.state,
          operator.kind,
          regionText(operator),
          operator.from || '-',
          operator.to || '-',
          operator.tookMs === 0 ? '-' : formatDuration(operator.tookMs),
          operator.problem === '' ? operator.reason : `${operator.reason}; ${operator.problem}`,
        ]),
      );
    }
    await this.showCopies(snapshots.map(copyOf));
    return { operators: operators.map(jsonOf), snapshots: snapshots.map(snapshotJson) };
  }
}

const regionText = ({ regionId, regions }: ReportedOperator): string =>
  regions > 1 ? `${regionId} and ${regions - 1} more` : String(regionId);

function jsonOf(operator: ReportedOperator): object {
  const { state, kind, regionId, regions, from, to, reason, problem, agoMs, tookMs } = operator;
  return {
    state,
    kind,
    region: regionId,
    regions,
    from: from === 0 ? null : from,
    to: to === 0 ? null : to,
    reason,
    problem,
    ago_ms: agoMs,
    took_ms: tookMs,
  };
}
