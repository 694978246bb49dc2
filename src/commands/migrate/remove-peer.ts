import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { replicaFlags, replicaChangeFlags } from '../../cli/flags/migrate-flags.js';

export default class MigrateRemovePeer extends InspectingCommand<typeof MigrateRemovePeer> {
  static override summary = 'Remove a replica of a migrated database.';
  static override description =
    'If the replica is the leader, it transfers leadership first. Its rows stay on its disk but are no longer served. Once only ' +
    'one replica is left, `nokv migrate rollback` can turn it back into an embedded database.';
  static override examples = [
    '<%= config.bin %> migrate remove-peer --cluster 10.0.0.1:20160 --store 3',
    '<%= config.bin %> migrate remove-peer --cluster 10.0.0.1:20160 --peer 301 --json',
  ];
  static readonly combinesTargets = true;
  static override flags = { ...replicaChangeFlags, ...replicaFlags };

  override async run(): Promise<object> {
    const { removeReplica } = await import('../../tools/migrate/replicas.js');
    const { flags } = this;
    const { cluster, region, store, peer, wait: waitMs } = flags;
    const removed = await removeReplica({ ...flags, waitMs }, { store, peer });
    await this.text(`store ${removed.store} is out; members are stores ${removed.voters.join(', ')}`);
    return {
      leader_addr: cluster,
      region_id: region,
      store_id: removed.store,
      member_store_ids: removed.voters,
    };
  }
}
