import { string } from '@oclif/core/args';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags, keyFormatFlag } from '../../cli/flags/common-flags.js';
import { parseKey } from '../../cli/format/key-format.js';

export default class RegionsSplit extends InspectingCommand<typeof RegionsSplit> {
  static override summary = 'Split a region at a key.';
  static override description =
    'Clients keep working during the split. The cluster needs PD, and all stores of the region must be running. Regions also split ' +
    'automatically as they grow.';
  static override examples = [
    '<%= config.bin %> regions split user:5 --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions split 80 --key-format hex --json',
  ];
  static override args = {
    key: string({ description: 'the start key of the new region', required: true }),
  };
  static override flags = { 'key-format': keyFormatFlag(), ...clusterFlags };

  override async run(): Promise<{ region: number; new_region: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const key = parseKey(this.args.key, this.flags['key-format']);
    const { region, newRegion } = await ClusterAdmin.fromFlags(this.flags).split(key);
    await this.text(`split region ${region}; the new region ${newRegion} begins at ${this.args.key}`);
    return { region, new_region: newRegion };
  }
}
