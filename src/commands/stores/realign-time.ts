import { formatDuration } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';

export default class StoresRealignTime extends InspectingCommand<typeof StoresRealignTime> {
  static override summary = 'Repair expiresAt and asOf after the cluster time jumped ahead.';
  static override description =
    'Timestamps never go back, so the cluster records its lead over the clocks as a fixed offset, and converts the wall times of ' +
    'clients. Rows keep their remaining time to live, and expired rows stay expired. Correct the clocks first: this cannot be ' +
    'undone. See docs/operations/time.md.';
  static override examples = [
    '<%= config.bin %> stores realign-time --cluster 127.0.0.1:20170',
    '<%= config.bin %> stores realign-time --json',
  ];
  static override flags = clusterFlags;

  override async run(): Promise<{ offset_ms: number; added_ms: number }> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { offsetMs, addedMs } = await ClusterAdmin.fromFlags(this.flags).realignTime();
    await this.text(
      addedMs === 0
        ? 'the cluster time agrees with the clocks: nothing changed'
        : `the cluster time was ${formatDuration(addedMs)} ahead of the clocks, and is realigned`,
    );
    return { offset_ms: offsetMs, added_ms: addedMs };
  }
}
