import { integer } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class RegionsDropHistory extends InspectingCommand<typeof RegionsDropHistory> {
  static override summary = 'Stop keeping all old versions of a migrated database.';
  static override description =
    'If an application wrote its own versions before the migration, the cluster keeps every version, including new ones. After ' +
    'this command it keeps only the newest version of each row and those within the history window. This cannot be undone.';
  static override examples = [
    '<%= config.bin %> regions drop-history --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions drop-history --json',
  ];
  static override flags = {
    region: integer({ description: 'id of the region', env: 'NOKV_REGION', default: 1, min: 1 }),
    ...clusterFlags,
  };

  override async run(): Promise<{ region: number; changed: boolean }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { region } = this.flags;
    const changed = await ClusterAdmin.fromFlags(this.flags).dropHistory(region);
    await this.text(`region ${region} keeps no old versions${changed ? ' any more' : ''}`);
    return { region, changed };
  }
}
