import { integer } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class RegionsTransferLeader extends InspectingCommand<typeof RegionsTransferLeader> {
  static override summary = 'Transfer the leadership of a region to another store.';
  static override description =
    'Use it before you stop a node, or to choose which store handles the writes of a region.';
  static override examples = [
    '<%= config.bin %> regions transfer-leader --cluster 127.0.0.1:20170 --store 2',
    '<%= config.bin %> regions transfer-leader --store 3 --json',
  ];
  static override flags = {
    store: integer({
      description: 'id of the store that becomes the leader',
      env: 'NOKV_LEADER_STORE',
      required: true,
      min: 1,
    }),
    region: integer({ description: 'id of the region', env: 'NOKV_REGION', default: 1, min: 1 }),
    ...clusterFlags,
  };

  override async run(): Promise<{ region: number; from: number; to: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { store: to, region } = this.flags;
    const from = await ClusterAdmin.fromFlags(this.flags).transferLeader(region, to);
    const said = from === to ? `store ${to} leads already` : `store ${to} leads, not ${from} any more`;
    await this.text(said);
    return { region, from, to };
  }
}
