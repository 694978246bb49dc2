import { string } from '@oclif/core/args';
import { clusterFlags, keyFormatFlag } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { parseKey } from '../../cli/format/key-format.js';

export default class RegionsSplit extends InspectingCommand<typeof RegionsSplit> {
  static override summary = 'Make two regions of one: the new one begins with the key.';
  static override description =
    'Clients notice nothing of it. All nodes that have the region must run, and the cluster needs a control plane. Regions that grow are ' +
    'split without being asked, too.';
  static override examples = [
    '<%= config.bin %> regions split user:5 --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions split 80 --key-format hex --json',
  ];
  static override args = {
    key: string({ description: 'the first key of the new region', required: true }),
  };
  static override flags = { 'key-format': keyFormatFlag(), ...clusterFlags };

  override async run(): Promise<{ region: number; new_region: number }> {
    const [{ splitRegion }, { credentialsOf, nodesOf }] = await Promise.all([
      import('../../client/admin/split.js'),
      import('../../client/connect-to.js'),
    ]);
    const key = parseKey(this.args.key, this.flags['key-format']);
    const { region, newRegion } = await splitRegion(
      nodesOf(this.flags),
      credentialsOf(this.flags),
      key,
    );
    await this.text(`region ${newRegion} begins there, region ${region} ends`);
    return { region, new_region: newRegion };
  }
}
