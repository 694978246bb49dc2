/**
 * Removes corrupt tables and value-log segments from the engine of a cluster store.
 *
 * 1. `report` quarantines the file. Compaction and value-log collection leave it alone, and go on with the other files.
 * 2. The store's system rows are written again, because the file may hold some of them (db-with-system-rows.ts).
 * 3. A salvage job rewrites the table, or each table that points into the segment, without the entries that it cannot
 *    read.
 * 4. If entries would be lost, the output is discarded, unless the store has proof that it can do without them. The
 *    file then stays in the tree, where every read and every later salvage tries it again, because the fault may pass.
 * 5. The installation of a Raft snapshot salvages the tables that it cuts (`forCut`), so the unreadable entries of its
 *    range go in the same manifest edit that adds their replacement. A loss outside that range needs the store's
 *    consent, and is recorded (lost-ranges.ts).
 *
 * The quarantine is kept in memory. After a restart, the next read, compaction or scrub reports the file again.
 */

import type { Timer } from '../../base/env.js';
import { CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { Backoff } from '../../base/time/backoff.js';
import type { CompactionPlan, CompactionRunner } from '../background/compaction-runner.js';
import { ALL_KEYS } from '../compaction/job-spec.js';
import type { CompactionInput } from '../compaction/picker.js';
import type { CutSalvage } from '../compaction/range-cut.js';
import { isUnreadable } from '../compaction/salvage-job.js';
import { outsideOf, rangesMeet } from '../encoded-ranges.js';
import { parseFileName } from '../files/file-names.js';
import type { DbWithSystemRows } from './db-with-system-rows.js';
import { userKeysOf } from './lost-ranges.js';

/**
 * The pause after a salvage has failed, for example on a full disk. It doubles, up to the maximum, while the file stays
 * unreadable.
 */
const RETRY_MS = 5_000;
const RETRY_MS_MAX = 60_000;
/**
 * A read error may pass, so the parts that cause it count as unreadable only after this many salvages have failed on
 * them.
 */
const READ_FAILURES_MAX = 3;
/** The pause while the installation of a Raft snapshot is using the table. */
const BUSY_MS = 100;

export interface QuarantinedFile {
  readonly fileNumber: number;
  /** The error that revealed the corruption. */
  readonly error: CorruptionError;
  /**
   * The user keys that the last salvage could not read (see `userKeysOf`), less those that a snapshot has replaced
   * since.
   */
  unreadable: readonly EncodedRange[];
  /** The number of salvages that have failed on a bad sector or a missing file. */
  readFailures: number;
  /** True once the file holds nothing that exists only on this store: the system rows have been written again. */
  isEvacuated: boolean;
  /** The delays after salvages whose loss was refused. */
  readonly backoff: Backoff;
}

/** The user keys that a salvage is about to drop from a quarantined file. */
export interface Loss {
  readonly file: QuarantinedFile;
  readonly ranges: readonly EncodedRange[];
  /** The files that the salvage replaces. */
  readonly paths: readonly string[];
}

/**
 * A salvage or an installation was abandoned, because it would have dropped entries of these files that the store may
 * still need.
 */
export class LossRefusedError extends NokvError {
  constructor(readonly files: readonly QuarantinedFile[]) {
    const names = files.map(({ error }) => error.file).join(', ');
    super('NOKV_BUSY', `Cannot replace ${names}: no other replica has proved that it has the unreadable keys`, {
      retryable: true,
    });
  }
}

/** The decisions that the salvager leaves to the store. */
export interface SalvageListener {
  /** True if the store can do without the keys of the loss. */
  mayLose(loss: Loss): boolean;
  /**
   * Resolves when the losses are durably recorded. The store refuses to read their keys from the moment of the call.
   */
  recordLosses(losses: readonly Loss[]): Promise<void>;
  /** Reports corruption in a file that is neither a table nor a value-log segment. */
  onUnrecoverable(error: CorruptionError): void;
}

export class Salvager {
  /** Without a listener, only a salvage that loses nothing takes effect. */
  listener: SalvageListener | undefined = undefined;
  readonly #db: DbWithSystemRows;
  readonly #files = new Map<number, QuarantinedFile>();
  readonly #timers = new Map<QuarantinedFile, Timer>();
  /** Resolves when the last salvage that was requested has ended. */
  #last: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(db: DbWithSystemRows) {
    this.#db = db;
  }

  get files(): ReadonlyMap<number, QuarantinedFile> {
    return this.#files;
  }

  /**
   * Loads the system rows, and from then on takes over the corruption that compactions find. A table that is in the way
   * is salvaged first, which succeeds if only its filter or properties are corrupt. @throws (rejects) CorruptionError,
   * IoError
   */
  async start(): Promise<void> {
    this.#db.parts.background().onCorruption = (error) => this.report(error) !== undefined;
    for (;;) {
      try {
        this.#db.loadSystemRows();
        return;
      } catch (error) {
        const file = error instanceof CorruptionError ? this.report(error) : undefined;
        await this.#last;
        if (file === undefined || this.#files.has(file.fileNumber)) throw error;
      }
    }
  }

  /**
   * Takes any CorruptionError of the store. Returns the quarantined file, or undefined if the error names no file of
   * the tree.
   */
  report(error: CorruptionError): QuarantinedFile | undefined {
    if (this.#isClosed) return undefined;
    if (!/\.(?:sst|vlog)$/.test(error.file)) this.listener?.onUnrecoverable(error);
    const fileNumber = this.#liveFileAt(error.file);
    if (fileNumber === undefined) return undefined;
    const known = this.#files.get(fileNumber);
    if (known !== undefined) return known;
    const file = {
      fileNumber,
      error,
      unreadable: [],
      readFailures: 0,
      isEvacuated: false,
      backoff: new Backoff(RETRY_MS, RETRY_MS_MAX),
    };
    this.#files.set(fileNumber, file);
    this.#compaction.claims.quarantined.add(fileNumber);
    this.#db.parts.env.log.write('error', 'corrupt file quarantined', { message: error.message });
    this.#salvage(file);
    return file;
  }

  /**
   * Returns the error of a quarantined file that cannot be read somewhere in this range of user keys, if there is one.
   */
  errorIn(range: EncodedRange): CorruptionError | undefined {
    for (const { unreadable, error } of this.#files.values()) {
      if (unreadable.some((one) => rangesMeet(one, range))) return error;
    }
    return undefined;
  }

  /** Lets a cut that replaces this range of user keys skip the unreadable parts of quarantined tables. */
  forCut(replaced: EncodedRange): CutSalvage {
    const losses: Loss[] = [];
    return {
      of: (fileNumber) => {
        const file = this.#files.get(fileNumber);
        if (file?.isEvacuated !== true) return undefined;
        const onLoss = (lost: readonly EncodedRange[]): void => {
          const keys = userKeysOf(lost);
          const ranges = keys.flatMap((range) => outsideOf(range, [replaced]));
          if (ranges.length === 0) return;
          file.unreadable = keys;
          losses.push({ file, ranges, paths: [file.error.file] });
        };
        return { skipsUnreadable: file.readFailures >= READ_FAILURES_MAX, onLoss };
      },
      admit: () => this.#admit(losses),
    };
  }

  /**
   * Notes that all rows of this range of user keys have been replaced, so that no quarantined file is needed for them.
   */
  onReplaced(replaced: EncodedRange): void {
    for (const file of this.#files.values()) {
      file.unreadable = file.unreadable.flatMap((range) => outsideOf(range, [replaced]));
      if (this.#tablesOf(file.fileNumber).length === 0) file.unreadable = [];
      if (file.unreadable.length === 0) this.#salvage(file);
    }
  }

  #salvage(file: QuarantinedFile): void {
    this.#timers.get(file)?.cancel();
    this.#timers.delete(file);
    this.#last = this.#last.then(() => this.#attempt(file));
  }

  /** Starts no more salvages. The database cancels a running one when it closes. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers.values()) timer.cancel();
  }

  get #compaction(): CompactionRunner {
    return this.#db.parts.background().compactionRunner;
  }

  #liveFileAt(path: string): number | undefined {
    const { tree } = this.#db.parts;
    const { levels, valueLog } = tree.manifest.version;
    const fileNumber = parseFileName(path.split(/[\\/]/).at(-1) ?? '')?.fileNumber ?? 0;
    const isLive = valueLog.has(fileNumber) || levels.flat().some((meta) => meta.fileNumber === fileNumber);
    return isLive ? fileNumber : undefined;
  }

  /** Never rejects. */
  async #attempt(file: QuarantinedFile): Promise<void> {
    if (this.#isClosed || this.#files.get(file.fileNumber) !== file) return;
    const { parts } = this.#db;
    const background = parts.background();
    background.setSalvaging(true);
    try {
      if (await this.#rewriteTables(file)) this.#release(file);
      else this.#retryAfter(BUSY_MS, file);
    } catch (error) {
      if (hasCode(error, 'NOKV_CLOSED')) return;
      if (error instanceof LossRefusedError) {
        this.#retryAfter(file.backoff.nextMs(), file);
        return;
      }
      if (isUnreadable(error)) file.readFailures++;
      const fields = { file: file.error.file, message: String(error) };
      parts.env.log.write('warn', 'cannot salvage a corrupt file, retrying', fields);
      this.#retryAfter(RETRY_MS, file);
    } finally {
      const isKept = [...this.#files.values()].some(({ unreadable }) => unreadable.length > 0);
      background.setSalvaging(false, isKept);
    }
  }

  /** Returns false if a table that remains to be rewritten is in use. */
  async #rewriteTables(file: QuarantinedFile): Promise<boolean> {
    const { parts } = this.#db;
    const { fileNumber } = file;
    if (!file.isEvacuated) await this.#evacuate(file);
    while (await parts.background().compactNow(() => this.#nextPlan(file))) continue;
    if (this.#tablesOf(fileNumber).length > 0) return false;
    await parts.background().betweenCompactions(() => this.#compaction.dropEmptySegments());
    return true;
  }

  async #evacuate(file: QuarantinedFile): Promise<void> {
    const { parts, hasSystemRows } = this.#db;
    // This comes first, or large system rows would be written into the corrupt segment again, and be lost with it.
    if (parts.core.valueLog.activeNumber === file.fileNumber) {
      await parts.writeQueueOrThrow('salvage').leaveValueLogSegment();
    }
    if (hasSystemRows) await this.#db.rewriteSystemRows();
    // After the flush, only tables point into the segment.
    if (parts.tree.manifest.version.valueLog.has(file.fileNumber)) await this.#db.flush();
    file.isEvacuated = hasSystemRows;
  }

  /** Returns the table with this number, or the tables that point into the segment with this number. */
  #tablesOf(fileNumber: number): CompactionInput[] {
    const isIt = (file: { readonly fileNumber: number }): boolean => file.fileNumber === fileNumber;
    return this.#db.parts.tree.current.version.levels.flatMap((metas, level) =>
      metas.filter((meta) => isIt(meta) || meta.valueLog.some(isIt)).map((meta) => ({ level, meta })),
    );
  }

  #nextPlan(file: QuarantinedFile): CompactionPlan | undefined {
    const { fileNumber, error } = file;
    const { claims } = this.#compaction;
    const input = this.#tablesOf(fileNumber).find(({ meta }) => !claims.isClaimed(meta));
    if (input === undefined || this.#isClosed) return undefined;
    const { meta, level } = input;
    const paths = [...new Set([error.file, this.#db.parts.tree.tablePath(meta.fileNumber)])];
    return {
      reason: 'salvage',
      score: 0,
      inputs: [input],
      outputLevel: level,
      lower: meta.lower,
      upper: meta.upper,
      isMove: false,
      targetTableBytes: Number.MAX_SAFE_INTEGER,
      outputsMax: 1,
      olderRanges: [ALL_KEYS],
      valueLogsToEmpty: meta.fileNumber === fileNumber ? [] : [fileNumber],
      skipsUnreadable: file.readFailures >= READ_FAILURES_MAX,
      checkLoss: (lost) => this.#checkLoss(file, lost, paths),
    };
  }

  /** @throws (rejects) LossRefusedError; the file's error if the system rows have no copy yet */
  async #checkLoss(file: QuarantinedFile, ranges: readonly EncodedRange[], paths: readonly string[]): Promise<void> {
    if (ranges.length === 0) return;
    if (!this.#db.hasSystemRows) throw file.error;
    const lost = userKeysOf(ranges);
    if (lost.length === 0) return;
    file.unreadable = lost;
    await this.#admit([{ file, ranges: lost, paths }]);
  }

  /** Admits all of the losses or none. @throws (rejects) LossRefusedError; the errors of a commit */
  async #admit(losses: readonly Loss[]): Promise<void> {
    const refused = losses.filter((loss) => this.listener?.mayLose(loss) !== true);
    if (refused.length > 0) throw new LossRefusedError(refused.map(({ file }) => file));
    if (losses.length > 0) await this.listener?.recordLosses(losses);
  }

  #release({ fileNumber, error }: QuarantinedFile): void {
    this.#files.delete(fileNumber);
    this.#compaction.claims.quarantined.delete(fileNumber);
    this.#db.parts.env.log.write('info', 'corrupt file salvaged', { file: error.file });
  }

  #retryAfter(ms: number, file: QuarantinedFile): void {
    if (this.#isClosed) return;
    this.#timers.get(file)?.cancel();
    const timer = this.#db.parts.env.clock.setTimer(ms, () => {
      this.#salvage(file);
    });
    this.#timers.set(file, timer);
  }
}
