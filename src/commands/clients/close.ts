import { string } from '@oclif/core/args';
import { harmlessCell } from '../../base/text/harmless-text.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class ClientsClose extends InspectingCommand<typeof ClientsClose> {
  static override summary = 'Close one client connection.';
  static override description =
    'The command needs the role admin, and is audited. A running client reconnects. Closing releases no lock and no snapshot, ' +
    'which expire when their client stops renewing them. See docs/operations/clients.md.';
  static override examples = [
    '<%= config.bin %> clients close store1-3fa9c2d1e07b-17 --cluster 127.0.0.1:20170',
    '<%= config.bin %> clients close pd1-90b1f4c6a2d8-3 --json',
  ];
  static override args = {
    connection: string({ description: 'id of the connection, as "nokv clients" shows it', required: true }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { id, address, program, user } = await ClusterAdmin.fromFlags(this.flags).closeClient(this.args.connection);
    await this.text(`closed ${id} from ${address}${program === '' ? '' : ` (${harmlessCell(program)})`}`);
    await this.output.flush();
    this.note('A running client reconnects. Locks and snapshots stay until they expire');
    return { closed: id, address, program: program || null, user: user || null };
  }
}
