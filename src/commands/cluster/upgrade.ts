import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class ClusterUpgrade extends InspectingCommand<typeof ClusterUpgrade> {
  static override summary = 'Raise the cluster version after all nodes have been upgraded.';
  static override description =
    'The command fails if a store or PD member runs an older release or is unreachable. Afterwards the cluster rejects older ' +
    'nodes. This cannot be undone. For a stopped cluster, use `nokv upgrade`. See docs/operations/upgrading.md.';
  static override examples = [
    '<%= config.bin %> cluster upgrade --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster upgrade --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<{ version: number; changed: boolean }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { before, after } = await ClusterAdmin.fromFlags(this.flags).raiseVersion();
    const { version } = after.record;
    const changed = version !== before.record.version;
    await this.text(`the cluster version is ${changed ? 'now' : 'already'} ${version}`);
    return { version, changed };
  }
}
