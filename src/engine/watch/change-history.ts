/**
 * What watchers may still want to read of the past: log segments whose entries are in tables by now. Instead of being deleted they
 * get a second name in the directory `changes`, and `index.json` there says which ones are whole.
 *
 * Kept only from the first `watch` on, and no longer than `changeHistoryMs` behind the last watcher; before and after that nothing
 * is done here. Logs go, oldest first, when they are older than that and no watcher is behind, and in any case when they take more than
 * `changeHistoryBytes`, or more than the disk has left. Both settings are stored in the workdir (retention-file.ts).
 *
 * Always: the logs in the index and those of the manifest, by number, are all that there were since the oldest of them. `next` in the
 * index is the log that follows the last kept one. An open that does not find it among the logs that it recovers (another version of
 * nokv, or one that kept nothing, has been here) begins anew. The index is durable before the manifest lets go of a log.
 *
 * An ingest stands at the beginning of a log, before its first record: its tables get a second name, too.
 */
import type { Env } from '../../base/env.js';
import { IoError, NokvError } from '../../base/errors.js';
import { LOG_HEADER_BYTES } from '../../log/record-log.js';
import { CHANGES_DIRECTORY, walName } from '../files/file-names.js';
import { freeBytes } from '../write/free-bytes.js';
import { replaceText } from '../files/mode-file.js';
import type { Options } from '../options.js';
import type { TableMeta } from '../table-meta.js';
import {
  cautiousRetention,
  type LoadedRetention,
  RETENTION_NAME,
  type RetentionSettings,
  storeRetention,
} from './retention-file.js';
import type { Ranged } from './range-index.js';
import {
  type ChangeIndex,
  decodeIndex,
  encodeIndex,
  INDEX_NAME,
  type KeptIngest,
  type KeptLog,
} from './index-file.js';

/** Of a log that recovery has read. */
export interface RecoveredLog {
  readonly fileNumber: number;
  /** Of a log without entries: it is removed. */
  readonly memtable: unknown;
  readonly bytes: number;
  readonly chain: number;
  readonly isLost: boolean;
}

/** A memtable that is about to be in a table. */
export interface FlushedLog {
  readonly logNumber: number;
  readonly cursor: number;
  readonly minValueLog: number;
  readonly separatedBytes: number;
  readonly wal:
    | {
        readonly isSynced: boolean;
        readonly bytes: number;
        readonly chain: number;
        sync(): Promise<void>;
      }
    | undefined;
}

/** All who watch. */
export interface Audience {
  /** The lowest log that one of them still reads; Infinity: none. */
  readonly neededLog: number;
  endAll(): void;
  /** An ingest to these ranges is visible from now on. It stands at the beginning of the log. */
  ingested(log: number, ranges: readonly Ranged[]): void;
}

export interface HistoryParts {
  readonly env: Env;
  readonly workdir: string;
  readonly options: Pick<Options, 'changeHistoryMs' | 'changeHistoryBytes' | 'readOnly'>;
  readonly retention?: LoadedRetention;
  /** Numbers of the logs that the manifest names, and where those end that recovery has read. */
  logs(): {
    readonly wals: ReadonlyMap<number, unknown>;
    readonly sealedWals: ReadonlyMap<number, { readonly bytes: number; readonly chain: number }>;
  };
}

export class ChangeHistory {
  readonly #parts: HistoryParts;
  readonly #directory: string;
  /** By number. */
  #logs: KeptLog[];
  #ingests: KeptIngest[];
  /** Wall time at which somebody watched last, as far as is known; 0: nobody ever did. */
  #watchedMs: number;
  #watchers: number;
  /** The limits in force: the options, or cautious ones while the settings of the application are unknown. */
  #limits: RetentionSettings;
  /** True while the options have yet to be stored, which happens before the next index is written. */
  #mustStoreLimits: boolean;
  /** There is an index on the disk. */
  #isNoted: boolean;
  /** It says that somebody watches. */
  #isWatchNoted: boolean;
  /** Before this place something may be missing, although the logs are there: nobody has noted the ingests. */
  wholeFrom: { readonly log: number; readonly bytes: number };
  /** undefined while nobody has ever watched in this process. */
  audience: Audience | undefined;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
    this.#directory = parts.env.fs.join(parts.workdir, CHANGES_DIRECTORY);
    this.#logs = [];
    this.#ingests = [];
    this.#watchedMs = 0;
    this.#watchers = 0;
    this.#limits = parts.options;
    this.#mustStoreLimits = parts.retention?.source !== 'stored';
    this.#isNoted = false;
    this.#isWatchNoted = false;
    this.wholeFrom = { log: 0, bytes: 0 };
    this.audience = undefined;
  }

  /** Takes up what the last process has left. `lastSeq`: the highest sequence number found. */
  begin(recovered: readonly RecoveredLog[], lastSeq: number): void {
    const newest = recovered.reduce((max, { fileNumber }) => Math.max(max, fileNumber), 0);
    this.wholeFrom = { log: newest + 1, bytes: 0 };
    this.#try(() => {
      const { env, options, retention } = this.#parts;
      if (retention?.source === 'given') this.#storeLimits();
      if (env.fs.stat(this.#directory) === undefined) return;
      const index = this.#read();
      if (options.readOnly) {
        this.#logs = [...(index?.logs ?? [])];
        this.#ingests = [...(index?.ingests ?? [])];
        return;
      }
      if (index !== undefined) this.#takeUp(index, recovered, lastSeq);
      this.#settle();
      this.#removeStrangers();
    });
  }

  #takeUp(index: ChangeIndex, recovered: readonly RecoveredLog[], lastSeq: number): void {
    const nowMs = this.#parts.env.clock.nowMs();
    this.#isNoted = true;
    if (this.#parts.retention?.source === 'default') {
      this.#limits = cautiousRetention(bytesOf(index.logs));
      this.#mustStoreLimits = false;
    }
    this.#watchedMs = index.isWatched ? nowMs : index.watchedMs;
    if (!this.isOn) return;
    if (recovered.some(({ fileNumber }) => fileNumber === index.next)) {
      this.wholeFrom = { log: 0, bytes: 0 };
      // Those that the manifest had not let go of are there as logs.
      const first = Math.min(...recovered.map(({ fileNumber }) => fileNumber));
      this.#logs = index.logs.filter(({ log }) => log < first);
      this.#ingests = index.ingests.filter(({ seq }) => seq <= lastSeq);
    }
    for (const { fileNumber, memtable, isLost, bytes, chain } of recovered) {
      const isEmpty = memtable === undefined && !isLost && bytes === LOG_HEADER_BYTES;
      if (isEmpty) this.#logs.push(emptyLog(fileNumber, chain, nowMs));
    }
  }

  /** Watching is no reason to fail for who does something else: history begins anew. */
  #try(step: () => void): void {
    try {
      step();
    } catch (error) {
      this.#giveUp(error);
    }
  }

  #giveUp(error: unknown): void {
    if (!(error instanceof NokvError)) throw error;
    this.#parts.env.log.write('warn', 'changes not kept for watchers', { message: error.message });
    this.#clear();
  }

  #clear(): void {
    // Logs that are still in memory do not tell of them.
    const last = this.#ingests.at(-1)?.log ?? 0;
    if (last >= this.wholeFrom.log) this.wholeFrom = { log: last, bytes: LOG_HEADER_BYTES };
    this.#logs = [];
    this.#ingests = [];
    this.#isNoted = false;
    this.#isWatchNoted = false;
  }

  /** Are logs kept at all? */
  get isOn(): boolean {
    if (this.#watchers > 0) return true;
    const nowMs = this.#parts.env.clock.nowMs();
    return this.#watchedMs + this.#limits.changeHistoryMs > nowMs && this.#watchedMs > 0;
  }

  /** Lowest value-log file that a kept log may point into; Infinity: none. */
  get minValueLog(): number {
    return this.#logs.reduce(
      (min, log) => Math.min(min, log.minValueLog),
      Number.POSITIVE_INFINITY,
    );
  }

  get bytes(): number {
    return bytesOf(this.#logs);
  }

  find(log: number): KeptLog | undefined {
    return this.#logs.find((kept) => kept.log === log);
  }

  /** Of those kept, the first behind this one. */
  after(log: number): number | undefined {
    return this.#logs.find((kept) => kept.log > log)?.log;
  }

  /** Of those that begin this log. */
  ingestAt(log: number): KeptIngest | undefined {
    return this.#ingests.find((ingest) => ingest.log === log);
  }

  pathOf(name: string): string {
    return this.#parts.env.fs.join(this.#directory, name);
  }

  watchBegan(): void {
    this.#watchers++;
    // A process that watches is the application, so its options replace the cautious limits.
    this.#mustStoreLimits ||= this.#limits !== this.#parts.options;
    this.#limits = this.#parts.options;
    if (this.#isWatchNoted) return;
    this.#try(() => {
      this.#settle();
    });
  }

  watchEnded(): void {
    this.#watchers--;
    this.#watchedMs = this.#parts.env.clock.nowMs();
  }

  /** Before the manifest lets go of a log. What can not be kept is no failure of the flush: history begins anew. */
  async keep(flushed: FlushedLog): Promise<void> {
    const { wal, logNumber: log, minValueLog, separatedBytes: valueBytes } = flushed;
    if (!this.isOn) {
      if (!this.#isNoted) return;
      this.#try(() => {
        this.#forgetAll();
      });
      return;
    }
    const { env, workdir } = this.#parts;
    try {
      if (wal?.isSynced === false) await wal.sync();
      const end = wal ?? this.#parts.logs().sealedWals.get(log);
      env.fs.makeDirectory(this.#directory);
      const path = this.pathOf(walName(log));
      if (env.fs.stat(path) === undefined) env.fs.link(env.fs.join(workdir, walName(log)), path);
      const { bytes, chain } = end ?? { bytes: 0, chain: 0 };
      if (bytes === 0) throw new IoError({ op: 'link', path, errno: 'ENOENT' });
      const keptMs = env.clock.nowMs();
      const kept = { log, bytes, chain, minValueLog, valueBytes, keptMs };
      this.#logs = [...this.#logs.filter((other) => other.log !== log), kept].sort(
        (a, b) => a.log - b.log,
      );
      this.#settle(log);
    } catch (error) {
      this.#giveUp(error);
      this.#try(() => {
        this.#forgetAll();
      });
    }
  }

  /**
   * Before the edit of an ingest, while no write can come. `end` is where the last log ends; with `isOn` it has no record, and nobody
   * stands at its beginning. @throws IoError when neither the ingest could be noted nor the history ended
   */
  keepIngest(
    end: { readonly log: number; readonly bytes: number },
    tables: readonly TableMeta[],
    seq: number,
    pathOf: (fileNumber: number) => string,
  ): void {
    if (this.isOn) {
      try {
        const { fs } = this.#parts.env;
        fs.makeDirectory(this.#directory);
        for (const { fileNumber } of tables)
          fs.link(pathOf(fileNumber), this.pathOf(ingestName(fileNumber)));
        this.#ingests.push({ log: end.log, seq, tables });
        this.#save();
        return;
      } catch (error) {
        this.#giveUp(error);
      }
    }
    this.wholeFrom = end;
    this.#forgetAll();
  }

  /** Of an ingest that has failed. */
  dropIngest(seq: number): void {
    if (!this.#ingests.some((ingest) => ingest.seq === seq)) return;
    this.#ingests = this.#ingests.filter((ingest) => ingest.seq !== seq);
    this.#try(() => {
      this.#settle();
    });
  }

  /** Ends the watchers, and notes until when there were some. */
  close(): void {
    this.audience?.endAll();
    if (!this.#isNoted || this.#parts.options.readOnly) return;
    this.#try(() => {
      this.#settle();
    });
  }

  /**
   * Lets go of what is too old or too much, and writes down what is left. `flushed` is no log of the manifest any more.
   * @throws IoError
   */
  #settle(flushed = 0): void {
    if (!this.isOn) {
      this.#forgetAll();
      return;
    }
    const gone = this.#trim();
    this.#save(flushed);
    this.#remove(gone);
  }

  #trim(): string[] {
    const { env, workdir } = this.#parts;
    const oldestMs = env.clock.nowMs() - this.#limits.changeHistoryMs;
    const needed = this.audience?.neededLog ?? Number.POSITIVE_INFINITY;
    let { bytes } = this;
    const bytesMax = Math.min(this.#limits.changeHistoryBytes, freeBytes(env, workdir));
    const gone: string[] = [];
    for (let first = this.#logs[0]; first !== undefined; first = this.#logs[0]) {
      const isOld = first.keptMs < oldestMs && first.log < needed;
      if (!isOld && bytes <= bytesMax) break;
      bytes -= first.bytes + first.valueBytes;
      this.#logs.shift();
      gone.push(walName(first.log));
    }
    const oldest = this.#logs[0]?.log;
    for (const ingest of this.#ingests) {
      // Whoever stands at the beginning of its log, or before, reads it.
      if (oldest === undefined ? this.#isLive(ingest.log) : ingest.log >= oldest) continue;
      for (const { fileNumber } of ingest.tables) gone.push(ingestName(fileNumber));
    }
    this.#ingests = this.#ingests.filter(({ tables }) =>
      tables.every(({ fileNumber }) => !gone.includes(ingestName(fileNumber))),
    );
    return gone;
  }

  #isLive(log: number): boolean {
    return this.#parts.logs().wals.has(log);
  }

  #storeLimits(): void {
    if (!this.#mustStoreLimits) return;
    storeRetention(this.#parts.env.fs, this.#parts.workdir, this.#limits);
    this.#mustStoreLimits = false;
  }

  #save(flushed = 0): void {
    const { env } = this.#parts;
    this.#storeLimits();
    env.fs.makeDirectory(this.#directory);
    let next = Number.POSITIVE_INFINITY;
    for (const log of this.#parts.logs().wals.keys()) if (log > flushed) next = Math.min(next, log);
    const text = encodeIndex({
      next: Number.isFinite(next) ? next : 0,
      isWatched: this.#watchers > 0,
      watchedMs: this.#watchedMs,
      logs: this.#logs,
      ingests: this.#ingests,
    });
    replaceText(env.fs, this.#directory, INDEX_NAME, text);
    this.#isNoted = true;
    this.#isWatchNoted = this.#watchers > 0;
  }

  /** @throws IoError when the index is still there: then so is all that it names */
  #forgetAll(): void {
    this.#clear();
    const { fs } = this.#parts.env;
    if (fs.stat(this.#directory) === undefined) return;
    const index = this.pathOf(INDEX_NAME);
    if (fs.stat(index) !== undefined) {
      fs.remove(index);
      fs.syncDirectory(this.#directory);
    }
    this.#remove(fs.list(this.#directory).filter((name) => name !== RETENTION_NAME));
  }

  #read(): ChangeIndex | undefined {
    const { fs } = this.#parts.env;
    const path = this.pathOf(INDEX_NAME);
    return fs.stat(path) === undefined ? undefined : decodeIndex(fs.readFile(path));
  }

  #removeStrangers(): void {
    const { fs } = this.#parts.env;
    if (fs.stat(this.#directory) === undefined) return;
    const known = new Set([
      INDEX_NAME,
      RETENTION_NAME,
      ...this.#logs.map(({ log }) => walName(log)),
    ]);
    for (const { tables } of this.#ingests)
      for (const { fileNumber } of tables) known.add(ingestName(fileNumber));
    this.#remove(fs.list(this.#directory).filter((name) => !known.has(name)));
  }

  #remove(names: readonly string[]): void {
    const { fs, log } = this.#parts.env;
    for (const name of names) {
      try {
        if (fs.stat(this.pathOf(name)) !== undefined) fs.remove(this.pathOf(name));
      } catch (error) {
        if (!(error instanceof IoError)) throw error;
        log.write('warn', 'obsolete file not removed', {
          path: error.path,
          message: error.message,
        });
      }
    }
  }
}

function bytesOf(logs: readonly KeptLog[]): number {
  return logs.reduce((sum, { bytes, valueBytes }) => sum + bytes + valueBytes, 0);
}

/** Who has a token of its beginning goes on behind it. */
function emptyLog(log: number, chain: number, keptMs: number): KeptLog {
  return { log, bytes: LOG_HEADER_BYTES, chain, minValueLog: Infinity, valueBytes: 0, keptMs };
}

export function ingestName(fileNumber: number): string {
  return `ingest-${fileNumber}.sst`;
}
