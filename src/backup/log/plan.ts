/**
 * The logged changes that a restore applies to a full backup: a path through one chain, and the time at which the
 * restore ends.
 */

import { timeText } from '../../base/text/time-text.js';
import { doubtText } from '../history/doubts.js';
import { type LogEnd, logEndAt } from '../history/log-end.js';
import { earlyIngestBefore, withoutUndoneIngest } from '../history/old-releases/early-ingests.js';
import { HoleFinder, holeWarning } from '../history/old-releases/sequence-holes.js';
import { readAhead } from '../target/read-ahead.js';
import { type Base, type FullBackup, preferredBases, traceBack } from './bases.js';
import type { Chain } from './chain.js';
import type { LoggedChange, LoggedTransaction, SourceIdentity, Stretch } from './change-source.js';
import { type Chunk, type ChunkEnd, type ChunkInfo, type ClosedChunk, corruptLog, transactionsOf } from './chunk.js';
import { folderOf } from './layout.js';
import { withoutUsers } from './logged-users.js';

export interface ReplayOptions {
  /**
   * If true, the changes include those of the users. They must never be applied to a cluster as rows, because it
   * keeps its users elsewhere.
   */
  readonly includesUsers?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((bytesDone: number, bytesTotal: number) => void) | undefined;
}

export interface RestorePlan {
  readonly backupId: number;
  readonly timeMs: number;
  readonly source: SourceIdentity;
  readonly chain: Pick<Chain, 'id' | 'source'>;
  /** Set if nothing proves that the backup and the log have the same history. */
  readonly warning: string | undefined;
  /** Set once `changes` has ended, if the log of an earlier release may lack some of these changes. */
  readonly holeWarning: string | undefined;
  /** The size of the chunks that `changes` reads. */
  readonly logBytes: number;
  /** The format that a workdir needs for the changes that were yielded so far, or 0 if the log does not say. */
  readonly workdirFormat: number;
  /** True if the chunks that `changes` has read so far record every change of a workdir's users. */
  readonly reportsUsers: boolean;
  /**
   * Yields the changes to apply to the backup, in order. A page is not a transaction, but the whole stream ends between
   * two transactions. Applying the stream again from its start, on top of any part of it, gives the same state.
   * @throws CorruptionError if a chunk is missing, corrupt or misplaced; FormatError; the errors of the store
   */
  changes(options?: ReplayOptions): AsyncIterable<readonly LoggedChange[]>;
  /**
   * Returns the end of the chain, if the restored database may continue it. @throws (rejects) the errors of the store
   */
  logEnd?(): Promise<LogEnd | undefined>;
}

/** The state that a restore from the log produces. */
export interface LoggedState {
  readonly chain: Chain;
  /** The full backup from which the restore starts. */
  readonly backup: FullBackup;
  readonly timeMs: number;
  /** The end of the last chunk that the restore reads. */
  readonly end: ChunkEnd;
}

/** Returns the plan that restores a time from one chain, or undefined if that chain cannot restore it. */
export async function planIn(chain: Chain, backups: readonly FullBackup[], timeMs: number): Promise<Plan | undefined> {
  if (chain.tip === undefined || chain.tip.end.checkpointMs < timeMs) return undefined;
  if (chain.unknown.some((stretch) => isIn(stretch, timeMs))) return undefined;
  const earlier = backups.filter(({ createdMs }) => createdMs <= timeMs);
  for (const base of await preferredBases(chain, earlier.reverse())) {
    const { backup, fromMs } = base;
    if (fromMs > timeMs) continue;
    const last = await chain.first(
      ({ checkpointMs, sequence }) => checkpointMs >= timeMs && sequence >= backup.sequence,
    );
    if (last === undefined) continue;
    const plan = new Plan(chain, base, timeMs, last.end);
    if (await plan.trace(last)) return plan;
  }
  return undefined;
}

const isIn = ({ afterMs, beforeMs }: Stretch, timeMs: number): boolean => afterMs < timeMs && timeMs < beforeMs;

export class Plan implements RestorePlan, LoggedState {
  readonly backupId: number;
  readonly timeMs: number;
  readonly source: SourceIdentity;
  readonly warning: string | undefined;
  holeWarning: string | undefined;
  logBytes = 0;
  workdirFormat = 0;
  reportsUsers = true;
  readonly backup: FullBackup;
  readonly chain: Chain;
  readonly end: ChunkEnd;
  /**
   * The path through the chain, newest folder first. Only its ends in each folder are kept, so that a long log needs
   * little memory.
   */
  readonly #legs: { readonly last: ChunkInfo; from: number }[] = [];
  /** The chunk that `end` belongs to, once `trace` has been called. */
  #last: ClosedChunk | undefined;

  constructor(chain: Chain, { backup, isProven }: Pick<Base, 'backup' | 'isProven'>, timeMs: number, end: ChunkEnd) {
    this.warning = isProven ? undefined : doubtText('unproven', [backup.id]);
    this.backupId = backup.id;
    this.timeMs = timeMs;
    this.source = chain.source;
    this.backup = backup;
    this.chain = chain;
    this.end = end;
  }

  /** Chooses the chunks from the backup up to `last`. Returns false if the backup is not a base of that path. */
  async trace(last: ClosedChunk): Promise<boolean> {
    const { chain, backup } = this;
    this.#last = last;
    const start = await traceBack(chain, last, backup, (chunk) => this.prepend(chunk));
    if (start === undefined) return false;
    for (const chunk of await earlyIngestBefore(chain, start, backup)) this.prepend(chunk);
    return true;
  }

  async logEnd(): Promise<LogEnd | undefined> {
    return this.#last && (await logEndAt(this.chain, this.#last, this.timeMs));
  }

  prepend(chunk: ChunkInfo): void {
    const leg = this.#legs.at(-1);
    if (leg !== undefined && folderOf(leg.from) === folderOf(chunk.number)) leg.from = chunk.number;
    else this.#legs.push({ last: chunk, from: chunk.number });
    this.logBytes += chunk.bytes;
  }

  async *changes(options: ReplayOptions = {}): AsyncGenerator<LoggedChange[]> {
    const { signal, onProgress, includesUsers = false } = options;
    const read = (info: ChunkInfo): Promise<Chunk> => this.chain.read(info, signal);
    const { createdMs, sequence } = this.backup;
    const finder = new HoleFinder({ checkpointMs: createdMs, sequence });
    let done = 0;
    for (const { last, from } of [...this.#legs].reverse()) {
      const path = await this.#path(last, from);
      for await (const [info, chunk] of readAhead(path, read, ({ bytes }) => bytes)) {
        signal?.throwIfAborted();
        const all = await this.#changesOf(chunk, finder);
        const changes = includesUsers ? all : withoutUsers(all);
        this.reportsUsers &&= chunk.header.reportsUsers === true;
        if (changes.length > 0) {
          this.workdirFormat = Math.max(this.workdirFormat, chunk.header.workdirFormat ?? 0);
          yield changes;
        }
        onProgress?.((done += info.bytes), this.logBytes);
      }
    }
    this.holeWarning = holeWarning(
      finder.holes.filter((hole) => hole.sequence > sequence && hole.afterMs < this.timeMs),
    );
  }

  /** True for a transaction that the restore leaves out, because it follows the restored state. */
  protected isPastEnd({ timeMs }: LoggedTransaction, _chunk: ChunkInfo): boolean {
    return timeMs > this.timeMs;
  }

  async #path(last: ChunkInfo, from: number): Promise<ChunkInfo[]> {
    const path: ChunkInfo[] = [];
    for await (const chunk of this.chain.backFrom(last)) {
      path.push(chunk);
      if (chunk.number === from) return path.reverse();
    }
    throw this.chain.missingBefore(path.at(-1) ?? last);
  }

  async #changesOf(chunk: Chunk, finder: HoleFinder): Promise<LoggedChange[]> {
    const file = this.chain.locationOf(chunk.info.name);
    const { unknown } = chunk.header;
    // Planning has checked the marks. This check remains in case a mark was lost.
    if (unknown !== undefined && isIn(unknown, this.timeMs)) {
      const hint = `Restore to ${timeText(unknown.afterMs)} or ${timeText(unknown.beforeMs)}`;
      throw corruptLog('the times of these changes are unknown, but the log lacks that mark', file, hint);
    }
    const transactions = transactionsOf(chunk, file);
    finder.add(chunk.header, transactions);
    return (await withoutUndoneIngest(this.chain, chunk.info, transactions))
      .filter((one) => one.sequence > this.backup.sequence && !this.isPastEnd(one, chunk.info))
      .flatMap(({ changes }) => changes);
  }
}
