import { formatBytes, formatDuration, formatPercent } from '../base/text/units.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { workdirFlag } from '../cli/flags/common-flags.js';
import { right } from '../cli/format/table.js';
import { watchedGarbageText } from '../cli/reports/segment-table.js';
import { keptHistoryOf } from '../tools/diagnose/inspect/kept-history.js';
import { readSpace } from '../tools/diagnose/inspect/workdir.js';

type Report = Awaited<ReturnType<typeof readSpace>> & { history_window_ms?: number };

export default class Space extends InspectingCommand<typeof Space> {
  static override summary = 'Show disk usage by category, and how to reclaim space.';
  static override description =
    'The categories add up to the exact size of the directory. The command reads every table once. It opens the workdir read-only, ' +
    'so the workdir may be in use. For a store, it also shows how much of the space the history window of the cluster keeps.';
  static override examples = [
    '<%= config.bin %> space --workdir ./data',
    '<%= config.bin %> space --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag };

  override async run(): Promise<Report> {
    const kept = await keptHistoryOf(this.flags.workdir);
    const report = await this.withProgress({ label: 'Measuring' }, (onProgress) =>
      readSpace(this.flags.workdir, kept, { signal: this.signal, onProgress }),
    );
    const { total_bytes: total, free_bytes: free } = report;
    await this.text(
      `TOTAL ON DISK  ${formatBytes(total)} (${total} bytes), ` + `free ${free === null ? '-' : formatBytes(free)}`,
    );
    if (kept !== undefined) {
      const { history_bytes: bytes = 0 } = report;
      await this.paragraph(
        `HISTORY        ${formatBytes(bytes)} (${formatPercent(bytes, total)}) for a window of ${formatDuration(kept.windowMs)}; ` +
          '"nokv cluster history" changes it',
        'TOTAL ON DISK  '.length,
      );
    }
    await this.text('');
    await this.table(
      ['WHAT', right('SIZE'), right('SHARE'), ''],
      report.categories
        .filter(({ bytes }) => bytes > 0)
        .map(({ category, bytes, note }) => [
          category.replaceAll('_', ' '),
          formatBytes(bytes),
          formatPercent(bytes, total),
          note,
        ]),
    );
    await this.#showActions(report);
    await this.showFindings(report.findings);
    return kept === undefined ? report : { ...report, history_window_ms: kept.windowMs };
  }

  /** Shows the actions that return space, and says why garbage stays. */
  async #showActions(report: Report): Promise<void> {
    const { actions, findings, watched_garbage_bytes: watched } = report;
    await this.text('');
    if (watched !== undefined) {
      await this.paragraph(watchedGarbageText(watched), 0);
      if (actions.every(({ returns_bytes: bytes }) => bytes === 0)) return;
      await this.text('');
    }
    const shown = actions.filter(({ returns_bytes: bytes }) => bytes > 0);
    if (shown.length === 0) return this.explainEmpty('There is no space to reclaim.', findings);
    await this.table(
      ['ACTION', right('RETURNS'), ''],
      shown.map(({ action, returns_bytes: bytes, note }) => [action, formatBytes(bytes), note]),
    );
  }
}
