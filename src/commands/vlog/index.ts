import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { ratioFlag, workdirFlag } from '../../cli/flags/common-flags.js';
import { NO_SEGMENTS, segmentSections, UNCOUNTED_GARBAGE } from '../../cli/reports/segment-table.js';
import { valueLogName } from '../../engine/files/file-names.js';
import { readValueLog } from '../../tools/diagnose/inspect/workdir.js';

type Report = ReturnType<typeof readValueLog>;

export default class Vlog extends InspectingCommand<typeof Vlog> {
  static override summary = 'List the value-log segments and their garbage.';
  static override description =
    'For each segment, the command shows the live and garbage bytes, and whether garbage collection would pick it and why. ' +
    'A bar shows the share of garbage. A value counts as live until a compaction drops its row; `nokv space` counts a ' +
    'deleted one as garbage at once. The command only reads, so the workdir may be in use.';
  static override examples = [
    '<%= config.bin %> vlog --workdir ./data',
    '<%= config.bin %> vlog --workdir ./data --ratio 0.2 --json',
  ];
  static override flags = { workdir: workdirFlag, ratio: ratioFlag() };

  override async run(): Promise<Report> {
    const report = readValueLog(this.flags.workdir, this.flags.ratio);
    const segments = report.buckets.flatMap(({ bucket, segments: own }) =>
      own.map((segment) => ({ bucket, ...segment })),
    );
    if (segments.length === 0) await this.explainEmpty(NO_SEGMENTS, report.findings);
    else await this.sections(segmentSections(segments, report.ratio, valueLogName));
    if (segments.some(({ live_bytes: live }) => live > 0)) await this.remark(UNCOUNTED_GARBAGE);
    await this.showFindings(report.findings);
    return report;
  }
}
