/**
 * Removes corrupt tables and value-log segments from the engine of a cluster store.
 *
 * 1. `report` quarantines the file. Compaction and value-log collection leave it alone, and go on with the other files.
 * 2. The store's system rows are written again, because the file may hold some of them (system-row-copy.ts).
 * 3. A salvage job rewrites the table, or each table that points into the segment, without the entries that it cannot read.
 * 4. If entries were lost, the store decides whether it can do without them, and first makes the loss durable (lost-ranges.ts). If it
 *    cannot, the output is discarded, and the file stays in quarantine.
 *
 * The quarantine is kept in memory. After a restart, the next read, compaction or scrub reports the file again.
 */
import type { Timer } from '../../base/env.js';
import { CorruptionError, hasCode } from '../../base/errors.js';
import type { CompactionPlan, CompactionRunner } from '../background/compaction-runner.js';
import type { KeyRange } from '../compaction/drop-rules.js';
import { ALL_KEYS } from '../compaction/job-spec.js';
import type { CompactionInput } from '../compaction/picker.js';
import { isUnreadable } from '../compaction/salvage-job.js';
import { parseFileName } from '../files/file-names.js';
import { userKeysOf } from './lost-ranges.js';
import type { DbWithSystemRows } from '../db-with-system-rows.js';

/** The pause after a salvage has failed, for example on a full disk. */
const RETRY_MS = 5_000;
/** A read error may pass, so a salvage gives up the unreadable parts of a file only after this many attempts have failed on them. */
const READ_FAILURES_MAX = 3;
/** The pause while the installation of a Raft snapshot is using the table. */
const BUSY_MS = 100;

export interface QuarantinedFile {
  readonly fileNumber: number;
  /** The error that revealed the corruption. */
  readonly error: CorruptionError;
  /** The user keys that a salvage would lose (see `userKeysOf`), if the store has refused that. Otherwise empty. */
  refused: readonly KeyRange[];
  /** The number of salvages that have failed on a bad sector or a missing file. */
  readFailures: number;
}

/** The decisions that the salvager leaves to the store. */
export interface SalvageListener {
  /**
   * Returns false if the store cannot do without the user keys in `lost`. Otherwise it resolves when the loss is durably recorded.
   * `paths` are the files that the salvage is about to replace.
   */
  admitLoss(lost: KeyRange[], error: CorruptionError, paths: readonly string[]): Promise<boolean>;
  /** Reports corruption in a file that is neither a table nor a value-log segment. */
  onUnrecoverable(error: CorruptionError): void;
}

export class Salvager {
  /** Without a listener, only a salvage that loses nothing takes effect. */
  listener: SalvageListener | undefined;
  readonly #db: DbWithSystemRows;
  readonly #files: Map<number, QuarantinedFile>;
  readonly #timers: Set<Timer>;
  /** Resolves when the last salvage that was requested has ended. */
  #last: Promise<void>;
  #isClosed: boolean;

  constructor(db: DbWithSystemRows) {
    this.listener = undefined;
    this.#db = db;
    this.#files = new Map();
    this.#timers = new Set();
    this.#last = Promise.resolve();
    this.#isClosed = false;
  }

  get files(): ReadonlyMap<number, QuarantinedFile> {
    return this.#files;
  }

  /**
   * Loads the system rows, and from then on takes over the corruption that compactions find. A table that is in the way is salvaged
   * first, which succeeds if only its filter or properties are corrupt. @throws (rejects) CorruptionError, IoError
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

  /** Takes any CorruptionError of the store. Returns the quarantined file, or undefined if the error names no file of the tree. */
  report(error: CorruptionError): QuarantinedFile | undefined {
    if (this.#isClosed) return undefined;
    if (!/\.(?:sst|vlog)$/.test(error.file)) this.listener?.onUnrecoverable(error);
    const fileNumber = this.#liveFileAt(error.file);
    if (fileNumber === undefined) return undefined;
    const known = this.#files.get(fileNumber);
    if (known !== undefined) return known;
    const file = { fileNumber, error, refused: [], readFailures: 0 };
    this.#files.set(fileNumber, file);
    this.#compaction.claims.quarantined.add(fileNumber);
    this.#db.parts.env.log.write('error', 'corrupt file quarantined', { message: error.message });
    this.salvage(file);
    return file;
  }

  /** Queues a salvage of the file. The store calls this to take back a refusal. */
  salvage(file: QuarantinedFile): void {
    file.refused = [];
    this.#last = this.#last.then(() => this.#attempt(file));
  }

  /** Starts no more salvages. The database cancels a running one when it closes. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
  }

  get #compaction(): CompactionRunner {
    return this.#db.parts.background().compactionRunner;
  }

  #liveFileAt(path: string): number | undefined {
    const { tree } = this.#db.parts;
    const { levels, valueLog } = tree.manifest.version;
    const fileNumber = parseFileName(path.split(/[\\/]/).at(-1) ?? '')?.fileNumber ?? 0;
    const isLive =
      valueLog.has(fileNumber) || levels.flat().some((meta) => meta.fileNumber === fileNumber);
    return isLive ? fileNumber : undefined;
  }

  /** Never rejects. */
  async #attempt(file: QuarantinedFile): Promise<void> {
    if (this.#isClosed) return;
    const { parts } = this.#db;
    const background = parts.background();
    background.setSalvaging(true);
    try {
      if (await this.#rewriteTables(file)) this.#release(file);
      else this.#retryAfter(BUSY_MS, file);
    } catch (error) {
      if (file.refused.length > 0 || hasCode(error, 'NOKV_CLOSED')) return;
      if (isUnreadable(error)) file.readFailures++;
      const fields = { file: file.error.file, message: String(error) };
      parts.env.log.write('warn', 'cannot salvage a corrupt file, retrying', fields);
      this.#retryAfter(RETRY_MS, file);
    } finally {
      const kept = [...this.#files.values()].find(({ refused }) => refused.length > 0);
      background.setSalvaging(false, kept?.error);
    }
  }

  /** Returns false if a table that remains to be rewritten is in use. */
  async #rewriteTables(file: QuarantinedFile): Promise<boolean> {
    const { parts } = this.#db;
    const { fileNumber } = file;
    // This comes first, or large system rows would be written into the corrupt segment again, and be lost with it.
    if (parts.core.valueLog.activeNumber === fileNumber)
      await parts.mustWrite('salvage').leaveValueLogSegment();
    if (this.#db.hasSystemRows) await this.#db.rewriteSystemRows();
    // After the flush, only tables point into the segment.
    if (parts.tree.manifest.version.valueLog.has(fileNumber)) await this.#db.flush();
    while (await parts.background().compactNow(() => this.#nextPlan(file))) continue;
    if (this.#tablesOf(fileNumber).length > 0) return false;
    await parts.background().betweenCompactions(() => this.#compaction.dropEmptySegments());
    return true;
  }

  /** Returns the table with this number, or the tables that point into the segment with this number. */
  #tablesOf(fileNumber: number): CompactionInput[] {
    const isIt = (file: { readonly fileNumber: number }): boolean => file.fileNumber === fileNumber;
    return this.#db.parts.tree.current.version.levels.flatMap((metas, level) =>
      metas
        .filter((meta) => isIt(meta) || meta.valueLog.some(isIt))
        .map((meta) => ({ level, meta })),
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

  /** @throws (rejects) the file's error if the loss is refused */
  async #checkLoss(
    file: QuarantinedFile,
    ranges: readonly KeyRange[],
    paths: readonly string[],
  ): Promise<void> {
    if (ranges.length === 0) return;
    if (!this.#db.hasSystemRows) throw file.error;
    const lost = userKeysOf(ranges);
    if (lost.length === 0 || (await this.listener?.admitLoss(lost, file.error, paths))) return;
    file.refused = lost;
    throw file.error;
  }

  #release({ fileNumber, error }: QuarantinedFile): void {
    this.#files.delete(fileNumber);
    this.#compaction.claims.quarantined.delete(fileNumber);
    this.#db.parts.env.log.write('info', 'corrupt file salvaged', { file: error.file });
  }

  #retryAfter(ms: number, file: QuarantinedFile): void {
    if (this.#isClosed) return;
    const timer = this.#db.parts.env.clock.setTimer(ms, () => {
      this.#timers.delete(timer);
      this.salvage(file);
    });
    this.#timers.add(timer);
  }
}
