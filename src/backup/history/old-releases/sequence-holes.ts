/**
 * Finds the holes in the log of a database that a release up to 0.7.0 wrote. Its follower could miss an ingest that
 * happened before it started or resumed, and the log then skips the sequence numbers of that ingest. A failed write
 * skips numbers too, so a hole proves nothing and causes only a warning.
 *
 * A running follower missed nothing, so only the jumps before its first write of known time count. In a database that
 * several processes share, an unlogged receipt follows each write. Such a database retains every ingest, so its jumps
 * are ignored.
 *
 * It also finds the ingests that release 0.8.0 logged before they were visible (early-ingests.ts).
 */

import { timeText } from '../../../base/text/time-text.js';
import { ROW_SEQ } from '../../../engine/external/table-writer.js';
import type { LoggedTransaction } from '../../log/change-source.js';
import { type ChunkHeader, type ChunkEnd, NO_RUN } from '../../log/chunk.js';
import { joinWarnings } from '../doubts.js';

export interface SequenceHole {
  /** The log is complete up to this wall time. */
  readonly afterMs: number;
  /** The highest missing sequence number. */
  readonly sequence: number;
  /** True if the log has a transaction with that number, which the database had not committed yet. */
  readonly isEarly?: true;
}

export class HoleFinder {
  readonly #holes: SequenceHole[] = [];
  readonly #early: SequenceHole[] = [];
  /** The run of the last chunk, and the checkpoint of the last point. */
  #run: string | undefined;
  #checkpointMs: number;
  /** The highest sequence number that the log explains so far. */
  #sequence: number;
  /** The last transaction, which more parts may follow. */
  #open: { readonly sequence: number; readonly hasKnownTime: boolean; changes: number } | undefined;
  #isCatchingUp = true;
  /**
   * True if a jump has followed every write of known time, as in a shared database. Undefined before the first such
   * write.
   */
  #hasReceipts: boolean | undefined;
  /** True after a write of known time, until the log shows whether a jump follows it. */
  #mayAwaitReceipt = false;

  /** `start` is the point before the first chunk that will be added, if it is known. */
  constructor(start?: Omit<ChunkEnd, 'run'>) {
    this.#checkpointMs = start?.checkpointMs ?? 0;
    this.#sequence = start?.sequence ?? Infinity;
  }

  get holes(): readonly SequenceHole[] {
    return this.#hasReceipts === true ? this.#early : [...this.#holes, ...this.#early];
  }

  /** Adds the next chunk of a chain. */
  add(header: ChunkHeader, transactions: readonly LoggedTransaction[]): void {
    const { run, point, unknown } = header;
    const isSuspect = run !== NO_RUN && header.isGapChecked !== true;
    this.#isCatchingUp ||= run !== this.#run;
    this.#run = run;
    for (const { sequence, timeMs, changes } of isSuspect ? transactions : []) {
      // The parts of a large transaction have the same sequence number.
      if (sequence !== this.#open?.sequence) this.#close(sequence - 1);
      this.#open ??= { sequence, hasKnownTime: timeMs > (unknown?.beforeMs ?? 0), changes: 0 };
      this.#open.changes += changes.length;
    }
    if (point === undefined) return;
    const early = transactions.find(({ sequence }) => sequence > point.sequence);
    if (early !== undefined && run !== NO_RUN) {
      this.#early.push({ afterMs: early.timeMs - 1, sequence: early.sequence, isEarly: true });
    }
    this.#close(point.sequence);
    if (isSuspect) this.#checkJump(point.sequence);
    this.#sequence = point.sequence;
    this.#checkpointMs = point.checkpointMs;
  }

  /** Accounts for the open transaction. The log continues after the sequence number `next`. */
  #close(next: number): void {
    if (this.#open === undefined) return;
    const { sequence, changes, hasKnownTime } = this.#open;
    this.#open = undefined;
    // A WAL record takes a number for each change, and is logged with the first. An ingest takes ROW_SEQ numbers for
    // all its rows, and is logged with the last. A very small ingest may pass for a record after a jump, which causes a
    // needless warning but hides no hole.
    const isIngest = sequence + changes - 1 > next;
    this.#checkJump(sequence - (isIngest ? ROW_SEQ : 1));
    this.#sequence = isIngest ? sequence : sequence + changes - 1;
    this.#isCatchingUp &&= !hasKnownTime;
    this.#mayAwaitReceipt = hasKnownTime && !isIngest;
  }

  /** Accounts for the numbers up to `sequence`, which no transaction has. */
  #checkJump(sequence: number): void {
    if (this.#mayAwaitReceipt) this.#hasReceipts = this.#hasReceipts !== false && sequence > this.#sequence;
    this.#mayAwaitReceipt = false;
    if (!this.#isCatchingUp || sequence <= this.#sequence) return;
    if (this.#holes.at(-1)?.afterMs === this.#checkpointMs) this.#holes.pop();
    this.#holes.push({ afterMs: this.#checkpointMs, sequence });
  }
}

/** Returns the warning about some holes of one chain, or undefined if there are none. */
export function holeWarning(holes: readonly SequenceHole[]): string | undefined {
  const skips = timesOf(holes.filter(({ isEarly }) => isEarly !== true));
  const early = timesOf(holes.filter(({ isEarly }) => isEarly === true));
  return joinWarnings(
    skips &&
      `an earlier release wrote the change log, which skips sequence numbers after ${skips}; ` +
        'if tables were ingested then, a restore lacks their rows unless it starts from a later full backup',
    early &&
      `an earlier release logged an ingest before the database had committed it, after ${early}; ` +
        'if that ingest failed or was lost in a crash, a restore may have its rows unless it starts from a later full backup',
  );
}

function timesOf(holes: readonly SequenceHole[]): string | undefined {
  const [first] = holes;
  if (first === undefined) return undefined;
  const more = holes.length - 1;
  return `${timeText(first.afterMs)}${more === 0 ? '' : `, and at ${more} later ${more > 1 ? 'times' : 'time'}`}`;
}
