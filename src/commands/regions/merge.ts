import { integer } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { idArgument } from '../../cli/flags/id-argument.js';

export default class RegionsMerge extends InspectingCommand<typeof RegionsMerge> {
  static override summary = 'Merge a region into an adjacent one.';
  static override description =
    'Both regions must have their replicas on the same stores, and all these stores must be running. Requests pause briefly. A ' +
    'merge that cannot finish within seconds is rolled back.';
  static override examples = [
    '<%= config.bin %> regions merge 7 --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions merge 7 --into 3 --json',
  ];
  static override args = {
    region: idArgument({
      description: 'id of the source region, which ceases to exist',
      required: true,
    }),
  };
  static override flags = {
    into: integer({
      description: 'id of the adjacent target region (default: one on the same stores)',
      env: 'NOKV_INTO',
      min: 1,
    }),
    ...clusterFlags,
  };

  override async run(): Promise<{ region: number; into: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const merged = await ClusterAdmin.fromFlags(this.flags).merge(this.args.region, this.flags.into);
    await this.text(`region ${merged.region} is part of region ${merged.into}`);
    return { region: merged.region, into: merged.into };
  }
}
