import { formatBytes } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { optionsFlag, ratioFlag, workdirFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { NO_SEGMENTS, segmentSections, watchedGarbageText } from '../../cli/reports/segment-table.js';
import { valueLogName } from '../../engine/files/file-names.js';
import { collectValueLog, planCollection, readValueLog } from '../../tools/diagnose/inspect/workdir.js';

type Collection = Awaited<ReturnType<typeof collectValueLog>>;

const COMPACT_FIRST =
  'An overwritten or deleted value becomes garbage only in a compaction. To force one, run "nokv compact".';

export default class VlogGc extends InspectingCommand<typeof VlogGc> {
  static override summary = 'Run garbage collection on the value log.';
  static override description =
    'The command reports for each segment what it did, or why it did nothing. It locks the workdir, or joins a database that ' +
    'several processes share. A running database collects garbage automatically. It is safe to interrupt.';
  static override examples = [
    '<%= config.bin %> vlog gc --workdir ./data --dry-run',
    '<%= config.bin %> vlog gc --workdir ./data --ratio 0.2',
  ];
  static override flags = {
    workdir: workdirFlag,
    ratio: ratioFlag(),
    options: optionsFlag,
    'dry-run': toggle({
      description: 'show the plan without writing or taking the lock',
      env: 'NOKV_DRY_RUN',
    }),
  };

  override async run(): Promise<Collection> {
    const { workdir, ratio, options, 'dry-run': isDryRun } = this.flags;
    const result = isDryRun
      ? planCollection(workdir, ratio)
      : await collectValueLog(workdir, ratio, options, this.signal);
    if (result.segments.length === 0) await this.explainEmpty(NO_SEGMENTS, result.findings);
    else if (!this.jsonEnabled()) await this.#print(result);
    await this.showFindings(result.findings);
    return result;
  }

  async #print(result: Collection): Promise<void> {
    const { bytes_before: before, bytes_after: after } = result;
    const outcomes = this.#outcomes(result);
    await this.sections(segmentSections(outcomes, result.ratio, valueLogName));
    await this.text('');
    await this.text(
      `${result.is_dry_run ? 'would return' : 'returned'} ${formatBytes(Math.max(0, before - after))}: ` +
        `${formatBytes(before)} before, ${formatBytes(after)} after`,
    );
    const watched = outcomes
      .filter(({ verdict }) => verdict === 'watched')
      .reduce((sum, { garbage_bytes: bytes }) => sum + bytes, 0);
    if (watched > 0) await this.remark(watchedGarbageText(watched));
    else if (after >= before && result.findings.length === 0) await this.remark(COMPACT_FIRST);
  }

  /**
   * The result describes the segments before the collection flushed, when values that only a memtable pointed to
   * counted as garbage. So a segment that remains is shown as it is now, and one that is gone gets the verdict that
   * freed it.
   */
  #outcomes({ segments, ratio, is_dry_run: isDryRun }: Collection): Collection['segments'] {
    if (isDryRun) return segments;
    const now = readValueLog(this.flags.workdir, ratio).buckets.flatMap((one) => one.segments);
    const remaining = new Map(now.map((segment) => [segment.fid, segment]));
    return segments.map((segment) =>
      segment.is_kept
        ? { ...segment, ...remaining.get(segment.fid) }
        : { ...segment, verdict: segment.live_bytes === 0 ? 'remove' : 'collect' },
    );
  }
}
