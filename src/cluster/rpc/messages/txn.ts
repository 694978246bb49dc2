/**
 * The calls of a Percolator transaction over several regions, and their results. txn-codec.ts encodes them.
 */

import type { Random } from '../../../base/env.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { Unchanged, WriteCall } from './kv.js';

/**
 * A large transaction prewrites and resolves this many rows per log entry, so that other requests get their turn in
 * between.
 */
export const STEP_ROWS = 2_000;

/** Identifies a row by its column family byte and its user key. */
export interface RowKey {
  readonly family: number;
  readonly key: Uint8Array;
}

/** Identifies a transaction. Each of its locks carries this id. */
export interface TransactionId {
  /**
   * The transaction's startTs. It is unique unless a client sends that of another, so it identifies nothing without
   * `primary`.
   */
  readonly startTs: number;
  /** The primary row. The commit record in its region decides whether the transaction has committed. */
  readonly primary: RowKey;
}

/**
 * The first phase of a commit. The region checks the call like a write, and then locks the rows instead of changing
 * them. Each lock holds the new value, which stays invisible until the commit. The call is idempotent.
 */
export interface PrewriteCall extends Omit<WriteCall, 'kind'> {
  readonly kind: 'prewrite';
  readonly transaction: TransactionId;
}

export interface PrewriteResult {
  readonly kind: 'prewrite';
  /** The index of the first condition that did not hold, or -1. If one did not hold, no row was locked. */
  readonly unmet: number;
  /** The highest version in the region. The commitTs must be greater. */
  readonly version: number;
}

/**
 * A step after the prewrite. The primary's region decides the outcome exactly once, and the other regions follow that
 * decision.
 *
 *   commit        turns the locks into rows at the commitTs
 *   roll-back     removes the locks
 *   ask           checks the transaction status, and rolls back a transaction whose locks have expired
 *   extend        is the heartbeat that keeps the locks from expiring
 *   commit-above  lets the store get the commitTs from PD, and rolls back if PD gives none
 *
 * The last three steps are for the primary's region only.
 */
export interface ResolveCall {
  readonly kind: 'resolve';
  readonly transaction: TransactionId;
  /**
   * A key of the intended region. A region that no longer contains the key refuses the call, because it may lack some
   * of the locks.
   */
  readonly key: Uint8Array;
  readonly step: ResolveStep;
  /**
   * For `commit`, the commitTs, which was allocated after all prewrites had succeeded. For `commit-above`, the highest
   * version of the prewrites. Otherwise 0.
   */
  readonly commitTs: number;
  /**
   * For `ask`: a secondary lock has expired. If the primary lock is missing, the region records a rollback, so that a
   * late prewrite fails.
   */
  readonly isExpired: boolean;
}

export type ResolveStep = 'commit' | 'roll-back' | 'ask' | 'extend' | 'commit-above';

/** `open` means that the outcome has not been decided. */
export type TransactionState = 'open' | 'committed' | 'rolled-back';

export interface TxnStatusResult {
  readonly kind: 'resolve';
  readonly state: TransactionState;
  /** The commitTs of a committed transaction. Otherwise 0. */
  readonly commitTs: number;
  /**
   * True if the transaction is decided, and the region has more of its locks than one entry resolves. The caller
   * repeats the step.
   */
  readonly hasMore?: boolean;
}

/** Checks at the commitTs that the read set of a serializable transaction is unchanged. The result is a WriteResult. */
export interface ValidateCall {
  readonly kind: 'validate';
  readonly unchanged: readonly Unchanged[];
  /** The transaction's startTs. Its own locks are not conflicts. */
  readonly startTs: number;
  /** The transaction's commitTs. */
  readonly commitTs: number;
}

/** The longest lease of a reservation, in milliseconds. */
export const LEASE_MS_MAX = 5_000;

/** Returns a random holder id for a reservation. It is never 0. */
export const newHolder = (random: Random): number => (random.u32() % 2 ** 21) * 2 ** 32 + random.u32() + 1;

/**
 * Waits in the leader's queue until the caller has the grant to read and write some rows. The result, a WriteResult,
 * arrives when the rows are reserved and their earlier writes are visible. With NOKV_KEY_LOCKED the rows are reserved
 * too. After half of the request's time, the leader returns STILL_WAITING instead, and the caller repeats the call.
 */
export interface ReserveCall {
  readonly kind: 'reserve';
  /** A random number other than 0, which identifies one attempt of a transaction. */
  readonly holder: number;
  /** The reservation ends by itself after this time. */
  readonly leaseMs: number;
  /** The age of the application's call. It decides the place in the queue. */
  readonly waitedMs: number;
  /** The rows and ranges to reserve, in the form of a read set. An empty one ends the holder's reservation. */
  readonly reads: readonly Unchanged[];
}

/** The `unmet` of the result of a ReserveCall whose grant has not come yet. */
export const STILL_WAITING = 0;

/**
 * Asks a region that assigns its own versions for a unique timestamp, because its cluster may have no PD. The result
 * has the kind `numbers`, and is 0 if the region follows the timestamps of PD.
 */
export interface RegionTimestampCall {
  readonly kind: 'region-timestamp';
}

export type TxnCall = PrewriteCall | ResolveCall | ValidateCall | ReserveCall | RegionTimestampCall;
export type TxnResult = PrewriteResult | TxnStatusResult;

/**
 * Names a transaction in a Map. The primary key is part of the name, because a client can send the startTs of another
 * client.
 */
export function transactionName({ startTs, primary }: TransactionId): string {
  return `${startTs} ${rowName(primary.family, primary.key)}`;
}
