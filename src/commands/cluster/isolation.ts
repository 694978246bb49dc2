import { string } from '@oclif/core/args';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class ClusterIsolation extends InspectingCommand<typeof ClusterIsolation> {
  static override summary = 'Show or change the default isolation of transactions on a cluster.';
  static override description =
    'Connected clients use a new default within seconds. A transaction that names its isolation is not affected. docs/reference/client.md';
  static override examples = [
    '<%= config.bin %> cluster isolation serializable --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster isolation --json',
  ];
  static override args = {
    level: string({
      description: 'the new default; without it, the current one is shown',
      options: ['serializable', 'snapshot'],
    }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<{ isolation: string }> {
    const [{ readSettings, setIsolation }, { credentialsOf, nodesOf }] = await Promise.all([
      import('../../client/admin/cluster-settings.js'),
      import('../../client/connect-to.js'),
    ]);
    const [addresses, credentials] = [nodesOf(this.flags), credentialsOf(this.flags)];
    const { level } = this.args;
    const { record } = await (level === 'serializable' || level === 'snapshot'
      ? setIsolation(addresses, credentials, level)
      : readSettings(addresses, credentials));
    await this.text(`the default isolation is ${record.isolation}`);
    return { isolation: record.isolation };
  }
}
