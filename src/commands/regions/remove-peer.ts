import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { confChangeFlags } from '../../cli/flags/common-flags.js';

export default class RegionsRemovePeer extends InspectingCommand<typeof RegionsRemovePeer> {
  static override summary = 'Remove the replica of a region from a store.';
  static override description =
    'Use it when a node is retired or has lost its disk. The store can later be added again with an empty disk. The replica must ' +
    'not be the leader; use `nokv regions transfer-leader` first.';
  static override examples = [
    '<%= config.bin %> regions remove-peer --cluster 127.0.0.1:20170 --store 3',
    '<%= config.bin %> regions remove-peer --store 3 --json',
  ];
  static override flags = confChangeFlags;

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const changed = await ClusterAdmin.fromFlags(this.flags).removePeer(this.flags);
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return changed;
  }
}
