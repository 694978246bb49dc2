import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { right } from '../../cli/format/table.js';
import type { MembersReport } from '../../tools/diagnose/pd-members.js';

export default class PdMembers extends InspectingCommand<typeof PdMembers> {
  static override summary = 'List the members of PD, with the leader and the health of each.';
  static override description =
    'A member is down if it does not answer, and degraded if it has an alarm, cannot vote, or is cut off from the leader. ' +
    '--cluster takes the address of any store or PD member. While PD has no leader, it needs the address of a member. ' +
    'See docs/operations/control-plane.md.';
  static override examples = [
    '<%= config.bin %> pd members --cluster 127.0.0.1:20170',
    '<%= config.bin %> pd members --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<MembersReport> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { seedAddressesOf } = await import('../../library/client/connect-to.js');
    const { reportMembers } = await import('../../tools/diagnose/pd-members.js');
    const report = await reportMembers(ClusterAdmin.fromFlags(this.flags), seedAddressesOf(this.flags));
    await this.table(
      ['MEMBER', 'ADDRESS', 'ROLE', right('TERM'), right('APPLIED'), 'HEALTH'],
      report.members.map(({ id, address, role, term, applied_index: applied, health, problems }) => [
        id,
        address,
        role ?? '-',
        term ?? '-',
        applied ?? '-',
        problems.length === 0 ? health : `${health}: ${problems.join('; ')}`,
      ]),
    );
    if (report.leader === null) this.caution('no member answers as the leader of PD');
    return report;
  }
}
