import { memberFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RegionsRemovePeer extends InspectingCommand<typeof RegionsRemovePeer> {
  static override summary = 'Take the replica of a store out of a region.';
  static override description =
    'For a node that goes, or whose disk is lost: with an empty disk it can be added again. It must not lead.';
  static override examples = [
    '<%= config.bin %> regions remove-peer --cluster 127.0.0.1:20170 --store 3',
    '<%= config.bin %> regions remove-peer --store 3 --json',
  ];
  static override flags = memberFlags;

  override async run(): Promise<object> {
    const { changeMembers } = await import('../../client/admin/conf-change.js');
    const changed = await changeMembers(this.flags, false);
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return changed;
  }
}
