import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { idArgument } from '../../cli/flags/id-argument.js';

export default class StoresRemove extends InspectingCommand<typeof StoresRemove> {
  static override summary = 'Remove an empty, stopped store from the cluster.';
  static override description =
    'The command fails while the store has replicas, so drain it first. PD empties a dead store automatically if other stores can ' +
    'take its replicas. See docs/operations/balancing.md.';
  static override examples = [
    '<%= config.bin %> stores remove 3 --cluster 127.0.0.1:20170',
    '<%= config.bin %> stores remove 3 --json',
  ];
  static override args = {
    store: idArgument({ description: 'id of the store', required: true }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<{ removed: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { store: storeId } = this.args;
    await ClusterAdmin.fromFlags(this.flags).stores({ kind: 'stores', step: 'remove', storeId });
    await this.text(`store ${storeId} is forgotten`);
    this.note(
      `If a topology file or the --peer flags of other stores name store ${storeId}, delete it there before their next restart`,
    );
    return { removed: storeId };
  }
}
