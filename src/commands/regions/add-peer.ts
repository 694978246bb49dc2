import { string } from '@oclif/core/flags';
import { CopyingCommand } from '../../cli/command/copying-command.js';
import { confChangeFlags, copyWaitFlag } from '../../cli/flags/common-flags.js';

export default class RegionsAddPeer extends CopyingCommand<typeof RegionsAddPeer> {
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
    wait: copyWaitFlag,
    addr: string({
      description: 'address of the store (default: the address that the cluster already knows)',
      env: 'NOKV_NEW_STORE_ADDR',
      helpValue: 'HOST:PORT',
    }),
  };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { flags, signal } = this;
    const changed = await this.whileAdding(flags, (onProgress) =>
      ClusterAdmin.fromFlags(flags).addPeer({ ...flags, signal, onProgress }),
    );
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return changed;
  }
}
