/**
 * The calls with which `nokv backup follow` reads the changes of a whole cluster. Each call addresses a store and
 * covers many regions, and neither writes a Raft entry or wakes a region. See docs/internals/backups.md.
 */

import type { RowRange, UserRange } from '../../../base/key-range.js';
import type { ChangedRow, ChangePosition } from './changes.js';
import type { StoreAddress } from './status.js';
import type { TransactionId } from './txn.js';

/** Asks a store which of its leaders have applied all their writes up to a timestamp. */
export interface ResolveTsCall {
  /** The audit log shows this name, so it stays as it was released. */
  readonly kind: 'survey';
  /**
   * A timestamp that PD, or a region that assigns its own versions, gave out before this call was sent. 0 only finds
   * the leaders.
   */
  readonly timestamp: number;
  /**
   * The age of the newest state that the follower's target can restore. Absent if there is none, and before protocol
   * version 8.
   */
  readonly logLagMs?: number | undefined;
}

/**
 * The timestamps in [from, to) at which a region had no common order with the others. `to` is 0 while that lasts; both
 * are 0 for none.
 */
export interface UnorderedInterval {
  readonly from: number;
  readonly to: number;
}

/**
 * A leader that has applied all its writes up to the requested timestamp. The claim holds if a quorum is still in its
 * term.
 */
export interface ResolvedRegion extends UserRange {
  readonly regionId: number;
  readonly rangeVersion: number;
  readonly term: number;
  /** The peer ids of the voters, and of the outgoing voters of a joint configuration. */
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  /** An upper bound of the versions in the region. */
  readonly maxVersion: number;
  readonly safePoint: number;
  readonly unordered: UnorderedInterval;
  /** The leader's cluster time in milliseconds if the region assigns its own versions, and otherwise 0. */
  readonly ownTimeMs: number;
}

export interface ReplicaTerm {
  readonly regionId: number;
  readonly peerId: number;
  readonly term: number;
}

/** A lock that keeps a region from being resolved. */
export interface BlockingLock {
  readonly transaction: TransactionId;
  readonly key: Uint8Array;
  readonly isExpired: boolean;
}

/** The time from one open of a workdir to the next, and how far the Raft log was durable at its end or is now. */
export interface StoreRun {
  /** A random number. */
  readonly id: number;
  readonly segment: number;
  readonly bytes: number;
}

export interface StoreRuns {
  readonly storeId: number;
  /** The wall time at which the workdir was created, or 0 if a release that records no runs has created it. */
  readonly createdMs: number;
  /** The latest runs in order. The last one is the present run. */
  readonly runs: readonly StoreRun[];
}

/** The last entry that a replica has applied. It is durable in the Raft log. */
export interface AppliedEntry {
  readonly regionId: number;
  readonly index: number;
  readonly term: number;
}

export interface ResolveTsResult {
  readonly kind: 'survey';
  /** The stores that this one knows, beginning with itself. */
  readonly stores: readonly StoreAddress[];
  /** By how many milliseconds the cluster time is ahead of wall time. */
  readonly offsetMs: number;
  /** The number of banned stores in the store's cluster record. */
  readonly bans: number;
  /** The revision of the restore in that record, and whether that restore is still running. */
  readonly restoreRevision: number;
  readonly isRestoring: boolean;
  readonly terms: readonly ReplicaTerm[];
  readonly resolved: readonly ResolvedRegion[];
  readonly locks: readonly BlockingLock[];
  readonly runs: StoreRuns;
  readonly applied: readonly AppliedEntry[];
}

/** The changes of one column family in a range of one region, after a position. */
export interface HistoryPart extends RowRange {
  readonly regionId: number;
  /**
   * The term of the leader that has resolved the timestamp. A later leader may have come from a recovery, and lack
   * committed writes.
   */
  readonly term: number;
  readonly after: ChangePosition;
}

/**
 * Reads changes from the leaders on a store. A `ResolveTsCall` must have shown that they have applied everything up to
 * `upTo`.
 */
export interface HistoryCall {
  readonly kind: 'history';
  readonly parts: readonly HistoryPart[];
  readonly upTo: number;
  /** The response ends after the change that exceeds this size. */
  readonly bytesMax: number;
}

export interface HistoryPage {
  /** Sorted by version and key. Expiry times are in cluster time. */
  readonly rows: readonly ChangedRow[];
  /** The position after `rows`, or undefined if the part has no more changes up to `upTo`. */
  readonly next: ChangePosition | undefined;
  /**
   * If set, `rows` and `next` concern only the keys before this one. The caller asks for the other keys as a part of
   * their own.
   */
  readonly cutAt: Uint8Array | undefined;
  /** The region's interval when the page was read. */
  readonly unordered: UnorderedInterval;
}

export interface HistoryResult {
  readonly kind: 'history';
  /** One page for each of the leading parts. The caller asks again for the others. */
  readonly pages: readonly HistoryPage[];
  readonly runs: StoreRuns;
}

export type FollowCall = ResolveTsCall | HistoryCall;
export type FollowResult = ResolveTsResult | HistoryResult;

/** The most parts that a store reads for one call. */
export const HISTORY_PARTS_MAX = 256;
