/**
 * One manual compaction of the engine of a serving store (docs/internals/compaction.md). It consists of ordinary
 * compactions, which run in the compaction lane and take turns with the automatic ones. It differs from `Db.compact` in
 * these ways:
 *
 *  - It ends although writes continue and the safe point advances, because it pursues only what was garbage at its
 *    start.
 *  - It starts no job whose output would not fit into the spare disk space.
 *  - It can be cancelled in the middle of a job.
 *  - It collects the value log, and measures what the safe point holds back.
 */

import { compareArrays, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { ClosedError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { Background } from '../background/background.js';
import type { CompactionPlan, CompactionRunner } from '../background/compaction-runner.js';
import type { GarbageSizes } from '../compaction/garbage-job.js';
import { diskBytes } from '../compaction/garbage.js';
import type { SegmentReport } from '../compaction/gc-picker.js';
import { followMerge } from '../compaction/merge-progress.js';
import { LAST_LEVEL, tablesOf } from '../compaction/score.js';
import { rangesMeet } from '../encoded-ranges.js';
import type { Options } from '../options.js';
import type { DbParts } from '../parts.js';
import { sumOfBytes, type TableMeta } from '../sst/table-meta.js';

/**
 * A value-log segment, or a table that its forecast does not select, is rewritten if at least this share of it is
 * garbage.
 */
const GARBAGE_RATIO = 0.02;
/** Covers the error in the estimate of a job's tables. */
const SIZE_MARGIN = 1.1;
/** The merge reads and writes the tables, whereas the pass over the last level mostly only reads them. */
const MERGE_SHARE = 0.8;

/** The part of a database that the compaction uses. */
interface Db {
  readonly parts: DbParts;
  readonly options: Options;
  flush(): Promise<void>;
}

export class OnlineCompaction {
  phase: 'tables' | 'value log' = 'tables';
  /** Returns the share of the current phase that is done, from 0 to 1. */
  shareDone = (): number => 0;
  /** The bytes of tables and values that the finished jobs have read. */
  readBytes = 0;
  /**
   * The size of the old versions that the safe point or a snapshot keeps in the range. It is complete when `run` has
   * resolved.
   */
  historyBytes = 0;
  /** The spare space that the smallest job lacked which did not fit, or 0 if all jobs have run. */
  lackingBytes = 0;
  /** True while a job runs that takes disk space. */
  isWriting = false;
  readonly #db: Db;
  readonly #background: Background;
  readonly #runner: CompactionRunner;
  readonly #ranges: readonly EncodedRange[];
  readonly #spareBytes: () => number;
  readonly #cancel = new Int32Array(new SharedArrayBuffer(4));
  /** The value-log segments that the tables of the ranges have pointed into. */
  readonly #segments = new Set<number>();

  /** `spareBytes` returns the disk space that a job may take now. @throws ClosedError, ReadOnlyError */
  constructor(db: Db, ranges: readonly EncodedRange[], spareBytes: () => number) {
    this.#db = db;
    this.#background = db.parts.background();
    this.#runner = this.#background.compactionRunner;
    this.#ranges = ranges;
    this.#spareBytes = spareBytes;
  }

  /**
   * Ends the running job, which leaves no file, and makes `run` reject with ClosedError. The finished jobs are kept.
   */
  cancel(): void {
    Atomics.store(this.#cancel, 0, 1);
  }

  /** @throws (rejects) the errors of `Db.compact` */
  async run(): Promise<void> {
    const { parts } = this.#db;
    const seqMax = parts.visibleSeq();
    await this.#db.flush();
    const pick = this.#runner.pickerOf(this.#ranges, seqMax);
    // A job that did not fit may fit after the others have freed space.
    for (let lackedBytes = Infinity; ; lackedBytes = this.lackingBytes) {
      [this.phase, this.lackingBytes] = ['tables', 0];
      await this.#runner.dropEmptySegments();
      this.#noteSegments();
      this.historyBytes = 0;
      const counted = new Set<number>();
      const merge = followMerge(() => this.#levels(seqMax));
      this.shareDone = () => MERGE_SHARE * merge();
      await this.#runAll(pick, (plan, sizes) => {
        if (!this.#isFutile(plan, sizes)) return true;
        this.historyBytes = sizes.historyBytes;
        for (const { meta } of plan.inputs) counted.add(meta.fileNumber);
        return false;
      });
      await this.#cleanLastLevel(counted, this.shareDone());
      this.#noteSegments();
      this.phase = 'value log';
      this.shareDone = () => 0;
      await this.#collectValues(GARBAGE_RATIO);
      await parts.tree.remover.drained();
      if (this.lackingBytes === 0 || this.lackingBytes > lackedBytes / SIZE_MARGIN) return;
    }
  }

  /** Returns the tables of each level that the compaction is about. */
  #levels(seqMax: number): TableMeta[][] {
    const { levels } = this.#db.parts.tree.current.version;
    return levels.map((tables) => tables.filter((table) => table.minSeq <= seqMax && this.#isInRange(table)));
  }

  /** The garbage in the value-log segments of which at least `ratio` is garbage. Unflushed values count as garbage. */
  valueGarbageBytes(ratio: number): number {
    const segments = this.#runner.report(ratio).filter(({ garbageRatio }) => garbageRatio >= ratio);
    return segments.reduce((sum, { garbageBytes }) => sum + garbageBytes, 0);
  }

  /**
   * Like `run`, but only collects the value-log segments of which at least `ratio` is garbage.
   * @throws (rejects) the errors of `Db.compact`
   */
  async runOnValues(ratio: number): Promise<void> {
    this.phase = 'value log';
    await this.#db.flush();
    this.#noteSegments();
    await this.#collectValues(ratio);
  }

  #isInRange(table: TableMeta): boolean {
    return this.#ranges.some((range) => rangesMeet(table, range));
  }

  /**
   * True if merging the levels would free next to nothing. A plan proves that only if it is the last step of the merge:
   * deletes that drop nothing in one level may drop much in the next one.
   */
  #isFutile({ inputs, outputLevel }: CompactionPlan, { droppedBytes }: GarbageSizes): boolean {
    const metas = inputs.map(({ meta }) => meta);
    const numbers = new Set(metas.map(({ fileNumber }) => fileNumber));
    const above = this.#db.parts.tree.current.version.levels.slice(0, LAST_LEVEL).flat();
    return (
      outputLevel === LAST_LEVEL &&
      droppedBytes < GARBAGE_RATIO * diskBytes(metas) &&
      above.every((table) => numbers.has(table.fileNumber) || !this.#isInRange(table))
    );
  }

  #noteSegments(): void {
    for (const table of this.#db.parts.tree.current.version.levels.flat()) {
      if (!this.#isInRange(table)) continue;
      for (const { fileNumber } of table.valueLog) this.#segments.add(fileNumber);
    }
  }

  /**
   * Measures each table of the last level once, in key order, and rewrites those that still have garbage. It skips
   * those in `counted`. `firstShare` is the share of the phase that is done before this pass.
   */
  async #cleanLastLevel(counted: ReadonlySet<number>, firstShare: number): Promise<void> {
    const { tree } = this.#db.parts;
    const { quarantined } = this.#runner.claims;
    const tables = this.#levels(Infinity).at(-1) ?? [];
    let from: Uint8Array = EMPTY_BYTES;
    this.shareDone = () => {
      const passed = tables.filter(({ upper }) => compareArrays(upper, from) < 0);
      return firstShare + ((1 - firstShare) * sumOfBytes(passed)) / Math.max(1, sumOfBytes(tables));
    };
    for (;;) {
      const meta = tablesOf(tree.current.version, LAST_LEVEL).find(
        (table) => compareArrays(table.upper, from) > 0 && this.#isInRange(table),
      );
      if (meta === undefined) return;
      from = meta.upper;
      if (quarantined.has(meta.fileNumber) || counted.has(meta.fileNumber)) continue;
      const sizes = await this.#measure({ inputs: [{ level: LAST_LEVEL, meta }], olderRanges: [] });
      this.historyBytes += sizes.historyBytes;
      if (sizes.droppedBytes >= GARBAGE_RATIO * diskBytes([meta])) {
        await this.#runAll(() => this.#runner.pickRewrite(meta.fileNumber));
      }
    }
  }

  async #collectValues(ratio: number): Promise<void> {
    const { quarantined } = this.#runner.claims;
    const candidates = (): SegmentReport[] =>
      this.#runner
        .report(ratio)
        .filter(({ fileNumber }) => this.#segments.has(fileNumber) && !quarantined.has(fileNumber))
        .filter(({ garbageRatio }) => garbageRatio >= ratio);
    // A flush drops the pointers that it can, so no table may ever have pointed into the active segment.
    const { activeNumber } = this.#db.parts.core.valueLog;
    if (activeNumber !== undefined) this.#segments.add(activeNumber);
    if (candidates().some(({ verdict }) => verdict === 'active' || verdict === 'in-memory')) {
      await this.#db.parts.writeQueueOrThrow('compact').leaveValueLogSegment();
      await this.#db.flush();
    }
    await this.#runner.dropEmptySegments();
    const waiting = candidates()
      .filter(({ verdict }) => verdict === 'collect')
      .sort((a, b) => a.liveBytes - b.liveBytes);
    const emptied = new Set(waiting.map(({ fileNumber }) => fileNumber));
    const bytesLeft = (): number => {
      const references = this.#db.parts.tree.current.version.levels.flat().flatMap(({ valueLog }) => valueLog);
      return sumOfBytes(references.filter(({ fileNumber }) => emptied.has(fileNumber)));
    };
    const totalBytes = bytesLeft();
    this.shareDone = () => (totalBytes === 0 ? 0 : Math.max(0, 1 - bytesLeft() / totalBytes));
    while (waiting.length > 0) {
      // A table may point into every segment, so emptying many at once saves rewrites. Their space returns only at the
      // end of the batch.
      let room = this.#spareBytes() / 2;
      const end = waiting.findIndex(({ liveBytes }) => (room -= liveBytes) < 0);
      const batch = waiting.splice(0, end < 0 ? waiting.length : Math.max(1, end));
      const numbers = new Set(batch.map(({ fileNumber }) => fileNumber));
      await this.#runAll(() => this.#runner.pickEmptying(numbers));
    }
  }

  /**
   * Runs the plans of `pick` until there is none, or until one does not fit on the disk. That one lacks space if it
   * `isNeeded`.
   */
  async #runAll(
    pick: () => CompactionPlan | undefined,
    isNeeded: (plan: CompactionPlan, sizes: GarbageSizes) => boolean = () => true,
  ): Promise<void> {
    const { tree } = this.#db.parts;
    /**
     * What a plan keeps and drops, by the plan's inputs. It is measured only if the size of the inputs does not fit.
     */
    const measured = new Map<string, GarbageSizes>();
    for (;;) {
      await tree.remover.drained();
      let [unfit, jobBytes, lackingBytes] = [undefined as CompactionPlan | undefined, 0, 0];
      await this.#background.compactAll(() => {
        this.#checkCancelled();
        this.readBytes += jobBytes;
        [unfit, jobBytes, this.isWriting] = [undefined, 0, false];
        const plan = pick();
        if (plan === undefined) return undefined;
        const inputBytes = plan.isMove ? 0 : sumOfBytes(plan.inputs.map(({ meta }) => meta));
        const valueBytes = Math.min(movedBytes(plan), this.#db.options.valueLogFileBytes);
        const tableBytes = measured.get(inputsOf(plan))?.keptTableBytes ?? inputBytes;
        const bytes = SIZE_MARGIN * tableBytes + valueBytes;
        lackingBytes = bytes === 0 ? 0 : Math.ceil(bytes - this.#spareBytes());
        if (lackingBytes > 0) return void (unfit = plan);
        [jobBytes, this.isWriting] = [inputBytes + valueBytes, bytes > 0];
        return { ...plan, cancel: this.#cancel.buffer };
      });
      if (unfit === undefined) return;
      const sizes = measured.get(inputsOf(unfit));
      if (sizes !== undefined) {
        if (isNeeded(unfit, sizes)) this.lackingBytes = Math.min(this.lackingBytes || Infinity, lackingBytes);
        return;
      }
      // An automatic compaction may have replaced the inputs since the pick.
      const live = new Set(tree.current.version.levels.flat().map(({ fileNumber }) => fileNumber));
      if (unfit.inputs.every(({ meta }) => live.has(meta.fileNumber))) {
        measured.set(inputsOf(unfit), await this.#measure(unfit));
      }
    }
  }

  async #measure(plan: Pick<CompactionPlan, 'inputs' | 'olderRanges'>): Promise<GarbageSizes> {
    this.#checkCancelled();
    const sizes = await this.#runner.measure(plan, this.#cancel.buffer);
    this.readBytes += sumOfBytes(plan.inputs.map(({ meta }) => meta));
    return sizes;
  }

  #checkCancelled(): void {
    if (Atomics.load(this.#cancel, 0) !== 0) throw new ClosedError('compact');
  }
}

const inputsOf = ({ inputs }: CompactionPlan): string => inputs.map(({ meta }) => meta.fileNumber).join();

/** Returns the size of the values that the inputs have in the segments which the plan empties. */
function movedBytes({ inputs, valueLogsToEmpty }: CompactionPlan): number {
  const emptied = new Set(valueLogsToEmpty);
  const references = inputs.flatMap(({ meta }) => meta.valueLog);
  return sumOfBytes(references.filter(({ fileNumber }) => emptied.has(fileNumber)));
}
