import { string } from '@oclif/core/args';
import { formatDuration, parseDuration } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { historyMsOf } from '../../cluster/rpc/messages/history-window.js';

export default class ClusterHistory extends InspectingCommand<typeof ClusterHistory> {
  static override summary = 'Show or change how long a cluster keeps old versions.';
  static override description =
    'The history window limits how far back --as-of, `nokv undo` and watch tokens reach. It is 10 minutes by default, and can be ' +
    'from 1 minute to 30 days. A longer window fills from now on. A shorter one discards the older history for good within a ' +
    'few minutes. `nokv space` shows what the history costs on a store. See docs/operations/undo.md.';
  static override examples = [
    '<%= config.bin %> cluster history 24h --cluster 127.0.0.1:20170',
    '<%= config.bin %> cluster history --json',
  ];
  static override args = {
    duration: string({
      description: 'the new window, such as 30m, 12h or 7d; omit it to show the current one',
    }),
  };
  static override flags = clusterFlags;

  override async run(): Promise<{ history_ms: number }> {
    const { duration } = this.args;
    const wantedMs = duration === undefined ? undefined : Math.round(parseDuration(duration));
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const admin = ClusterAdmin.fromFlags(this.flags);
    const { record } = await (wantedMs === undefined ? admin.settings() : admin.setHistory(wantedMs));
    const historyMs = historyMsOf(record);
    await this.text(`the history window is ${formatDuration(historyMs)}`);
    return { history_ms: historyMs };
  }
}
