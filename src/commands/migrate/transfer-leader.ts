import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { replicaFlags, replicaChangeFlags } from '../../cli/flags/migrate-flags.js';

export default class MigrateTransferLeader extends InspectingCommand<typeof MigrateTransferLeader> {
  static override summary = 'Transfer leadership to another replica of a migrated database.';
  static override examples = [
    '<%= config.bin %> migrate transfer-leader --cluster 10.0.0.1:20160 --store 2',
    '<%= config.bin %> migrate transfer-leader --cluster 10.0.0.1:20160 --peer 201 --json',
  ];
  static readonly combinesTargets = true;
  static override flags = { ...replicaChangeFlags, ...replicaFlags };

  override async run(): Promise<object> {
    const { transferLeadership } = await import('../../tools/migrate/replicas.js');
    const { flags } = this;
    const { cluster, region, store, peer, wait: waitMs } = flags;
    const { from, to } = await transferLeadership({ ...flags, waitMs }, { store, peer });
    await this.text(`store ${to} leads region ${region}${from === to ? ' already' : `, not store ${from}`}`);
    return { leader_addr: cluster, region_id: region, from_store_id: from, leader_store_id: to };
  }
}
