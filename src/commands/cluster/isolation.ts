import { string } from '@oclif/core/args';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class ClusterIsolation extends InspectingCommand<typeof ClusterIsolation> {
  static override summary = 'Show or change the default transaction isolation of a cluster.';
  static override description =
    'Connected clients adopt a new default within seconds. A transaction that sets its own isolation is not affected. See ' +
    'docs/reference/client.md.';
  static override examples = [
    '<%= config.bin %> cluster isolation serializable --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster isolation --json',
  ];
  static override args = {
    level: string({
      description: 'the new default; omit it to show the current one',
      options: ['serializable', 'snapshot'],
    }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<{ isolation: string }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const admin = ClusterAdmin.fromFlags(this.flags);
    const { level } = this.args;
    const { record } = await (level === 'serializable' || level === 'snapshot'
      ? admin.setIsolation(level)
      : admin.settings());
    await this.text(`the default isolation is ${record.isolation}`);
    return { isolation: record.isolation };
  }
}
