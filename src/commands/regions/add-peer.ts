import { string } from '@oclif/core/flags';
import { memberFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RegionsAddPeer extends InspectingCommand<typeof RegionsAddPeer> {
  static override summary = 'Give a region a replica on another store.';
  static override description =
    'The store gets a whole copy while clients go on, and votes when it has caught up. Its node runs, with an empty workdir ' +
    '(serve --join) or after a removal.';
  static override examples = [
    '<%= config.bin %> regions add-peer --cluster 127.0.0.1:20170 --store 4 --addr 127.0.0.1:20173',
    '<%= config.bin %> regions add-peer --store 4 --json',
  ];
  static override flags = {
    ...memberFlags,
    addr: string({
      description: 'where all nodes reach the store (default: as they know it)',
      env: 'NOKV_NEW_STORE_ADDR',
      helpValue: 'HOST:PORT',
    }),
  };

  override async run(): Promise<object> {
    const { changeMembers } = await import('../../client/admin/conf-change.js');
    const changed = await changeMembers(this.flags, true);
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return changed;
  }
}
