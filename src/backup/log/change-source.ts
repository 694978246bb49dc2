/**
 * What the change log records, and what its follower needs from a database or a cluster. See docs/internals/backups.md.
 *
 * Every transaction has a wall time and a sequence number. The time selects where a restore ends. The sequence number
 * selects where it begins: a restore skips the transactions whose sequence number is at most that of its full backup.
 */

/**
 * `family` is one of DATA_FAMILIES, FAMILY_REPLICATED_SYSTEM for the empty Redis key, or FAMILY_SYSTEM for the users of
 * a workdir (logged-users.ts). Keys are user keys. `expiresAt` is wall time in milliseconds, or NO_EXPIRY. A range is
 * [start, end), and an undefined `end` is the end of the family.
 */
export type LoggedChange =
  | {
      readonly type: 'put';
      readonly family: number;
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly expiresAt: number;
    }
  | { readonly type: 'del'; readonly family: number; readonly key: Uint8Array }
  | {
      readonly type: 'deleteRange';
      readonly family: number;
      readonly start: Uint8Array;
      readonly end: Uint8Array | undefined;
    };

/** A transaction, or a part of one. The parts of a large transaction have the same time and sequence number. */
export interface LoggedTransaction {
  /**
   * Wall time in milliseconds. The log raises a time that is below an earlier one, or not above the last checkpoint.
   */
  readonly timeMs: number;
  /**
   * A cluster's commit timestamp, or a database's sequence number. It is comparable to the same number of a full
   * backup.
   */
  readonly sequence: number;
  readonly changes: readonly LoggedChange[];
}

/** A position between two transactions, from which a source can resume. */
export interface LogPoint {
  /** Every transaction with a time of at most this is before the point. */
  readonly checkpointMs: number;
  /** Exactly the transactions with a sequence number of at most this are before the point. */
  readonly sequence: number;
  /** Whatever else the source needs to resume. The log does not interpret it. */
  readonly position: string;
  /**
   * The marks of a cluster's stores. They are not a part of `position`, because a follower of 0.6.0 could not resume
   * from that.
   */
  readonly stores?: string | undefined;
}

/** The wall times strictly between `afterMs` and `beforeMs`. */
export interface Stretch {
  readonly afterMs: number;
  readonly beforeMs: number;
}

export interface ChangeBatch {
  /** In commit order, unless `isInterleaved` is set. */
  readonly transactions: readonly LoggedTransaction[];
  /**
   * If true, the parts of all transactions up to the next point may come in any order that keeps each key's changes in
   * commit order. Their times must grow with their sequence numbers, because the log raises them only above the last
   * checkpoint.
   */
  readonly isInterleaved?: boolean | undefined;
  /**
   * The point after these transactions. Undefined if the source cannot resume there, as in the middle of a transaction.
   */
  readonly point: LogPoint | undefined;
  /** True if the source is behind. The follower then asks again at once, and otherwise after about a second. */
  readonly hasMore: boolean;
  /** Set if some of these transactions happened at unknown times in this stretch. They carry the time `beforeMs`. */
  readonly unknown?: Stretch | undefined;
  /**
   * The nonces that full backups have written to the source since the last point (bases.ts). Only a batch with a point
   * has them.
   */
  readonly nonces?: readonly string[] | undefined;
  /** True if the batch has every change of a workdir's users since the previous batch. */
  readonly reportsUsers?: boolean | undefined;
}

export interface SourceIdentity {
  readonly kind: 'database' | 'cluster';
  /** The `database` or `identity` that the records of the source's full backups have. */
  readonly id: string;
  /** A workdir or an address. Messages show it, and a restored database continues a chain only at the same workdir. */
  readonly name: string;
  /** True if the source is an encrypted database. Absent otherwise. */
  readonly encrypted?: true | undefined;
}

/**
 * After a smaller step back of the wall clock, the writes of a database carry the latest time so far until the clock
 * has caught up.
 */
export const CLOCK_STEP_MAX_MS = 5000;

/**
 * Ends the message of a gap if a cluster, or one of its stores, has gone back. Readers look for it in the reason why a
 * chain has ended.
 */
export const GONE_BACK = 'as after a return to an older copy'; // on disk, frozen

/** A source should end a batch at about this size. */
export const BATCH_BYTES = 4 * 1024 * 1024;

/**
 * The follower calls `begin` or `resume`, and then `next` repeatedly, one call at a time. After any error, of the
 * source or of the target, it waits and starts again with `resume` at the last point that the target has.
 *
 * A source reports a gap by rejecting `resume` or `next` with NOKV_HISTORY_GONE. The follower then ends the chain with
 * that error's message, and calls `begin`. While the target is down, the follower calls nothing, so the source must
 * itself limit the history that it holds.
 */
export interface ChangeSource {
  readonly identity: SourceIdentity;
  /**
   * Set if sequence numbers can be reused, as in a copy of a workdir. A full backup then belongs to the log only if its
   * record names this run of the follower. It has 16 hexadecimal digits.
   */
  readonly run?: string | undefined;
  /** True if the batches report every nonce of a full backup. */
  readonly reportsNonces?: boolean;
  /**
   * The latest wall time that the source has seen. After its clock was set back, writes carry this time instead of the
   * present one.
   */
  readonly latestMs?: number;
  /**
   * Returns the present `latestMs`, for a source whose writes get their times in another process. After the signal has
   * aborted, the promise need not settle.
   */
  fetchLatestMs?(signal: AbortSignal): Promise<number>;
  /** The format version of a database. A restore refuses changes of a format that is newer than its build. */
  readonly workdirFormat?: number;
  /** Starts to read at the present, and returns that point. */
  begin(signal: AbortSignal): Promise<LogPoint>;
  /** Starts to read after `point`, and forgets any earlier read position. */
  resume(point: LogPoint, signal: AbortSignal): Promise<void>;
  /**
   * True unless the source can prove that its history includes the full backup of this time. After `resume`, the
   * follower asks about each backup that the log has not reached, because a rollback may have taken it back. This
   * protects the backups and the readers of releases without nonces. A source with a `run` needs no such method.
   */
  mayHaveLost?(createdMs: number): boolean;
  /**
   * Returns the next changes without waiting for new ones. An idle source returns no transactions and a later point.
   */
  next(signal: AbortSignal): Promise<ChangeBatch>;
  /** Reports that the target has everything before `point`, so that the source may release that history. */
  stored(point: LogPoint): void;
  /**
   * Adds an ordinary full backup of the present state to the target. It runs concurrently with the other calls.
   * `verifiedId` names a backup whose files a restore has verified, so that they can be shared without being read.
   */
  fullBackup(signal: AbortSignal, verifiedId?: number): Promise<unknown>;
}

/** The size of the keys and the value of a change. */
export function bytesOf(change: LoggedChange): number {
  if (change.type === 'deleteRange') return change.start.length + (change.end?.length ?? 0);
  return change.key.length + (change.type === 'put' ? change.value.length : 0);
}
