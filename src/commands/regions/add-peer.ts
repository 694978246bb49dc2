import { string } from '@oclif/core/flags';
import { confChangeFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RegionsAddPeer extends InspectingCommand<typeof RegionsAddPeer> {
  static override summary = 'Add a replica of a region on another store.';
  static override description =
    'The new replica starts as a learner, receives a Raft snapshot while clients keep working, and becomes a voter once it has ' +
    'caught up. The store must be running; start a new one with `nokv serve --join`. A store whose replica was removed can be ' +
    'added again.';
  static override examples = [
    '<%= config.bin %> regions add-peer --cluster 127.0.0.1:20170 --store 4 --addr 127.0.0.1:20173',
    '<%= config.bin %> regions add-peer --store 4 --json',
  ];
  static override flags = {
    ...confChangeFlags,
    addr: string({
      description: 'address of the store (default: the address that the cluster already knows)',
      env: 'NOKV_NEW_STORE_ADDR',
      helpValue: 'HOST:PORT',
    }),
  };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../client/admin/cluster-admin.js');
    const changed = await ClusterAdmin.fromFlags(this.flags).addPeer(this.flags);
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return changed;
  }
}
