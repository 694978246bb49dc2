import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { clusterFlags } from '../cli/flags/common-flags.js';
import { steeringJson, steeringLines } from '../cli/reports/steering-report.js';
import { STORE_COLUMNS, storeCells, storeJson } from '../cli/reports/store-report.js';

export default class Stores extends InspectingCommand<typeof Stores> {
  static override summary = 'List the stores of a cluster with their state, load and disk space.';
  static override description =
    'The states are those that PD reports: up, silent (no report for some seconds), dead (its replicas are being replaced), ' +
    'draining or drained. SIZE is the estimated size of the replicas before compression, ON DISK that of the files, and ' +
    'USED is ON DISK as a share of ON DISK plus FREE. --cluster takes the address of any store or PD member. ' +
    'See docs/operations/balancing.md.';
  static override examples = ['<%= config.bin %> stores --cluster 127.0.0.1:20170', '<%= config.bin %> stores --json'];
  static override flags = clusterFlags;

  override async run(): Promise<{ stores: readonly object[] }> {
    const { ClusterAdmin } = await import('../library/client/admin/cluster-admin.js');
    const { stores, steering } = await ClusterAdmin.fromFlags(this.flags).stores();
    await this.table(STORE_COLUMNS, stores.map(storeCells));
    for (const line of steeringLines(steering)) await this.text(line);
    return { stores: stores.map(storeJson), ...steeringJson(steering) };
  }
}
