import { integer } from '@oclif/core/flags';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RegionsDropHistory extends InspectingCommand<typeof RegionsDropHistory> {
  static override summary = 'Let old versions go that an application wrote before its migration.';
  static override description =
    'A database whose rows have versions of the application keeps all of them as a cluster, and later ones, too. After this, only the ' +
    'newest version of a row and those of the last ten minutes stay. It cannot be undone.';
  static override examples = [
    '<%= config.bin %> regions drop-history --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions drop-history --json',
  ];
  static override flags = {
    region: integer({ description: 'which region', env: 'NOKV_REGION', default: 1, min: 1 }),
    ...clusterFlags,
  };

  override async run(): Promise<{ region: number; changed: boolean }> {
    const [{ dropHistory }, { credentialsOf, nodesOf }] = await Promise.all([
      import('../../client/admin/drop-history.js'),
      import('../../client/connect-to.js'),
    ]);
    const { region } = this.flags;
    const changed = await dropHistory(nodesOf(this.flags), credentialsOf(this.flags), region);
    await this.text(`region ${region} keeps no old versions${changed ? ' any more' : ''}`);
    return { region, changed };
  }
}
