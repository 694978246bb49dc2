import { formatDuration } from '../../base/text/units.js';
import { CopyingCommand } from '../../cli/command/copying-command.js';
import { clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { steeringJson, steeringLines } from '../../cli/reports/steering-report.js';
import type { ReportedOperator } from '../../cluster/rpc/messages/pd.js';

export default class PdOperators extends CopyingCommand<typeof PdOperators> {
  static override summary = 'List the operators that PD runs and their reasons, or pause balancing.';
  static override description =
    'An operator is a scheduling step, such as moving a replica or a leader. The list has the running, planned and blocked ' +
    'operators, and the last hundred that finished. The progress of each copy follows. --cluster takes the address of any store or ' +
    'PD member. See docs/operations/balancing.md and docs/operations/steering.md.';
  static override examples = [
    '<%= config.bin %> pd operators --cluster 127.0.0.1:20170',
    '<%= config.bin %> pd operators --json',
    '<%= config.bin %> pd operators --pause 2h',
  ];
  static override flags = {
    pause: durationFlag({
      description: 'pause balancing and merging for this long, while repairs go on; 0 resumes them',
      env: 'NOKV_PAUSE_BALANCING',
    }),
    ...clusterFlags,
  };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { copyOf, snapshotJson } = await import('../../tools/diagnose/snapshot-report.js');
    const [admin, pauseMs] = [ClusterAdmin.fromFlags(this.flags), this.flags.pause];
    if (pauseMs !== undefined) {
      await admin.steer({ kind: 'pause', durationMs: pauseMs });
      await this.text(
        pauseMs === 0 ? 'balancing is not paused' : `balancing is paused for ${formatDuration(pauseMs)}; repairs go on`,
      );
      return { pause_left_ms: pauseMs };
    }
    const { operators, snapshots = [], steering } = await admin.stores();
    for (const line of steeringLines(steering)) await this.text(line);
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
    return { operators: operators.map(jsonOf), snapshots: snapshots.map(snapshotJson), ...steeringJson(steering) };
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
