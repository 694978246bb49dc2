/**
 * The calls of the change feed. A region returns the changes of a range ordered by version, and by key within a
 * version. The region keeps no state per watcher: each request names the position to continue from, so any later leader
 * can serve it.
 */

import type { RowRange } from '../../../base/key-range.js';

/**
 * A position in the feed: after all changes of earlier versions, and after those of `version` up to `key`, or all of
 * them if `key` is undefined.
 */
export interface ChangePosition {
  readonly version: number;
  readonly key: Uint8Array | undefined;
}

/** Requests the next changes of a range from the leader of its region. */
export interface ChangesCall extends RowRange {
  readonly kind: 'changes';
  /**
   * The position to continue from. If it is undefined, the call only asks for the position that corresponds to
   * `sinceMs`.
   */
  readonly after: ChangePosition | undefined;
  /** A lower bound for when the watch began, on the receiving store's monotonic clock (`clockMs` of its responses). */
  readonly sinceMs: number;
  /**
   * Requests all changes up to this version. The region then accepts no more writes at or below it. 0 requests whatever
   * exists. A call without a position has 0 or OLDEST_KEPT here, and a call with a position may have PASS_LOCKS.
   */
  readonly upTo: number;
  /** The long-poll timeout: if no change arrives within this time, the response is empty. */
  readonly waitMs: number;
  /** The response ends after the change that exceeds this size. With 0, it only shows whether changes exist. */
  readonly bytesMax: number;
}

export interface ChangedRow {
  readonly version: number;
  readonly key: Uint8Array;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

export interface ChangesResult {
  readonly kind: 'changes';
  readonly rows: readonly ChangedRow[];
  /** The position up to which the feed has been delivered. */
  readonly to: ChangePosition;
  /**
   * The resolved timestamp: the range gets no more writes at or below this version. If it is beyond `to`, more changes
   * are waiting.
   *
   * In the response that names a starting position, a value other than `to.version` is a version below all changes and
   * locks that the region has had since then. There, 0 means that the replica started later, and that `to` is only the
   * oldest version that it keeps.
   */
  readonly closed: number;
}

/** A call without a position sets `upTo` to this value to ask for the oldest version that the region keeps. */
export const OLDEST_KEPT = 1;
/**
 * A call with a position sets `upTo` to this value to ask for whatever exists, also beyond the locks of slow
 * transactions. The response is then not final, and may lack changes.
 */
export const PASS_LOCKS = 1;

/** The bytes that a change counts for in a response, in addition to its key and value. */
export const CHANGE_COST = 16;
