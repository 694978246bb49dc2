import { integer, string } from '@oclif/core/flags';
import { CopyingCommand } from '../../cli/command/copying-command.js';
import { confChangeFlags, copyWaitFlag } from '../../cli/flags/common-flags.js';

export default class RegionsReplacePeer extends CopyingCommand<typeof RegionsReplacePeer> {
  static override summary = 'Move a replica of a region to another store.';
  static override description =
    'Use it when a node is retired or has lost its disk. The new store must be running, as for `nokv regions add-peer`. It ' +
    'receives a Raft snapshot while clients keep working. Once it has caught up, one atomic configuration change promotes it and ' +
    'demotes the old replica, which is then removed.';
  static override examples = [
    '<%= config.bin %> regions replace-peer --cluster 127.0.0.1:20170 --store 3 --new-store 4 --addr 127.0.0.1:20173',
    '<%= config.bin %> regions replace-peer --store 3 --new-store 4 --json',
  ];
  static override flags = {
    ...confChangeFlags,
    wait: copyWaitFlag,
    'new-store': integer({
      description: 'id of the store that replaces --store',
      env: 'NOKV_WITH',
      required: true,
      min: 1,
    }),
    addr: string({
      description: 'address of the new store (default: the address that the cluster already knows)',
      env: 'NOKV_NEW_STORE_ADDR',
      helpValue: 'HOST:PORT',
    }),
  };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { store: replaces, 'new-store': store } = this.flags;
    const change = { ...this.flags, store, replaces, signal: this.signal };
    const changed = await this.whileAdding(change, (onProgress) =>
      ClusterAdmin.fromFlags(this.flags).addPeer({ ...change, onProgress }),
    );
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return { ...changed, replaced: replaces };
  }
}
