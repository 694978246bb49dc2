import { formatCountOf } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { clusterFlags } from '../cli/flags/common-flags.js';
import { clientRemarks, clientsJson, clientTable, isIdleNode, programsOf } from '../cli/reports/client-report.js';

export default class Clients extends InspectingCommand<typeof Clients> {
  static override summary = 'List the clients that are connected to a cluster.';
  static override description =
    'Each line is a connection to a store or PD member, with its program, user, rates, oldest snapshot, transaction locks and ' +
    'watches. Programs that may be stopped come first. A user without the role monitor sees only its own connections. See ' +
    'docs/operations/clients.md.';
  static override examples = [
    '<%= config.bin %> clients --cluster 127.0.0.1:20170',
    '<%= config.bin %> clients --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../library/client/admin/cluster-admin.js');
    const { incompleteError } = await import('../library/client/admin/ask-nodes.js');
    const list = await ClusterAdmin.fromFlags(this.flags).clients();
    const programs = programsOf(list);
    const shown = programs.filter((program) => !isIdleNode(program));
    await this.sections([clientTable(shown)]);
    if (shown.length === 0 && list.gaps.length === 0 && !list.isOwnOnly) await this.text('no client is connected');
    for (const remark of clientRemarks(programs, list)) await this.remark(remark);
    await this.output.flush();
    const idle = programs.filter(isIdleNode).flatMap(({ connections }) => connections).length;
    if (idle > 0) this.note(`--json also lists ${formatCountOf(idle, 'idle connection')} of the cluster's own nodes`);
    if (list.isOwnOnly) this.note('Without the role monitor, you see only the connections of your own user to stores');
    if (list.gaps.length > 0) this.failWith(incompleteError('The list', list.gaps));
    return clientsJson(programs, list);
  }
}
