import { integer, string } from '@oclif/core/flags';
import { memberFlags } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class RegionsReplacePeer extends InspectingCommand<typeof RegionsReplacePeer> {
  static override summary = 'Let another store take the place of one in a region.';
  static override description =
    'The new store gets a whole copy while clients go on. When it has caught up, it votes and the other one does not, at one moment; ' +
    'then that one leaves. For a node that goes, or whose disk is lost. Its node runs as for add-peer.';
  static override examples = [
    '<%= config.bin %> regions replace-peer --cluster 127.0.0.1:20170 --store 3 --new-store 4 --addr 127.0.0.1:20173',
    '<%= config.bin %> regions replace-peer --store 3 --new-store 4 --json',
  ];
  static override flags = {
    ...memberFlags,
    'new-store': integer({
      aliases: ['with'],
      description: 'id of the store that takes its place',
      env: 'NOKV_WITH',
      required: true,
      min: 1,
    }),
    addr: string({
      description: 'where all nodes reach the new store (default: as they know it)',
      env: 'NOKV_NEW_STORE_ADDR',
      helpValue: 'HOST:PORT',
    }),
  };

  override async run(): Promise<object> {
    const { changeMembers } = await import('../../client/admin/conf-change.js');
    const { store: replaces, 'new-store': store } = this.flags;
    const changed = await changeMembers({ ...this.flags, store, replaces }, true);
    await this.text(`members of region ${changed.region}: stores ${changed.voters.join(', ')}`);
    return { ...changed, replaced: replaces };
  }
}
