/**
 * Admin calls to a store, and their results. admin-codec.ts encodes them. Unless a call says otherwise, its result is
 * the status of the store. A region applies a change some time after that response, or not at all, so the caller polls
 * the status to learn the outcome.
 */

import type { RowRange } from '../../../base/key-range.js';
import type { AccessCall, AccessResult } from './access.js';
import type { RecordCall, RecordResult } from './cluster-record.js';
import type { CompactCall, CompactResult } from './compact.js';
import type { InspectCall, InspectResult } from './inspect.js';
import type { ReadSnapshot } from './kv.js';
import type { RecoverCall, RecoverResult } from './recover.js';
import type { NodeStatus } from './status.js';

/**
 * Returns the status of the node from memory, without waiting for a quorum. If the request names a term, the node must
 * lead the region in that term, and confirms this through ReadIndex first.
 */
export interface StatusCall {
  readonly kind: 'status';
  /** Limits the regions in the status to those that a client needs for routing. */
  readonly near?: NearKeys | undefined;
}

/**
 * Selects for each key the `count` nearest regions that start at or before it, and the `count` nearest that start after
 * it.
 */
export interface NearKeys {
  /** Undefined stands for the end of the key space. */
  readonly keys: readonly (Uint8Array | undefined)[];
  readonly count: number;
}

/** The most keys in a NearKeys. */
export const NEAR_KEYS_MAX = 64;

export interface StatusResult {
  readonly kind: 'status';
  readonly status: NodeStatus;
}

/** Asks the leader to transfer the leadership of the region to the peer on another store. */
export interface TransferLeaderCall {
  readonly kind: 'lead';
  readonly storeId: number;
}

/**
 * Asks the leader to add or remove a peer. A new peer starts as a learner, and becomes a voter when it has caught up.
 */
export interface ChangePeerCall {
  readonly kind: 'members';
  readonly isAdded: boolean;
  readonly storeId: number;
  /** The id of the new peer. In a removal, PD names the peer that it means, and an operator sends 0. */
  readonly peerId: number;
  /** The address of the store. It is empty if the other stores already know it. */
  readonly address: string;
  /** When a peer is added: the store whose peer it replaces. */
  readonly replaces?: number;
}

/**
 * Asks the leader to split the region. The new region gets the rows from `key` on. The caller has already created an
 * uninitialized peer of the new region on each store of the region, with JoinCall.
 */
export interface SplitCall {
  readonly kind: 'split';
  readonly key: Uint8Array;
  /** The id of the new region, allocated by PD. */
  readonly regionId: number;
  /** The peers of the new region, with the ids that their stores have chosen. */
  readonly peers: readonly { readonly storeId: number; readonly peerId: number }[];
}

/**
 * Asks the leader to merge the region into an adjacent region on the same stores. The stores then commit the merge or
 * roll it back.
 */
export interface MergeCall {
  readonly kind: 'merge';
  /**
   * The id of the target region. 0 only tests whether the store supports merges; one that does not must never get merge
   * entries.
   */
  readonly into: number;
}

/**
 * Allows garbage collection of the versions that an application wrote before a migration. `RegionStatus.keepsHistory`
 * shows the effect.
 */
export interface DropHistoryCall {
  readonly kind: 'drop-history';
}

/**
 * Creates an uninitialized peer on the store, or tells an empty store which cluster it joins. The response follows when
 * that is durable.
 */
export interface JoinCall {
  readonly kind: 'join';
  readonly clusterId: string;
  /**
   * For a split: the parent region and its epoch version. The store destroys the peer if the parent passes that version
   * without the split.
   */
  readonly from?: { readonly regionId: number; readonly rangeVersion: number } | undefined;
}

/**
 * Destroys an uninitialized peer that JoinCall created and that is no longer needed. The response follows when that is
 * durable.
 */
export interface ForgetCall {
  readonly kind: 'forget';
  readonly peerId: number;
}

/** Computes a digest of a replica's rows at a snapshot, one page per call. Followers serve it too. */
export interface DigestCall extends RowRange {
  readonly kind: 'digest';
  readonly rowsMax: number;
  /** The call fails with NOKV_BUSY until the replica has applied the log up to this index. */
  readonly applied: number;
  readonly at: ReadSnapshot;
}

/**
 * Computes one page of the digest of a range as a backup defines it: without versions, and with expiry in wall time. It
 * goes to the leader of the region that contains `start`, and the result is a DigestResult.
 */
export interface ContentDigestCall extends RowRange {
  readonly kind: 'content-digest';
  /** The wall time at which expiry is evaluated. */
  readonly timeMs: number;
}

/** The digest of a set of rows, as engine/digest/row-digest.ts computes it. */
export interface DigestTotals {
  readonly low: number;
  readonly high: number;
  readonly rows: number;
  readonly bytes: number;
  readonly maxVersion: number;
}

export interface DigestResult {
  readonly kind: 'digest';
  readonly totals: DigestTotals;
  /** The start key of the next page, or undefined after the last page. */
  readonly next: Uint8Array | undefined;
}

/**
 * Adds the lead of the cluster time over the clocks to the store's time offset. The response follows when that is
 * durable.
 */
export interface RealignTimeCall {
  readonly kind: 'realign-time';
}

export type AdminCall =
  | StatusCall
  | TransferLeaderCall
  | ChangePeerCall
  | SplitCall
  | MergeCall
  | DropHistoryCall
  | JoinCall
  | ForgetCall
  | DigestCall
  | ContentDigestCall
  | RealignTimeCall
  | CompactCall
  | InspectCall
  | RecoverCall
  | RecordCall
  | AccessCall;
export type AdminResult =
  | StatusResult
  | DigestResult
  | CompactResult
  | InspectResult
  | RecoverResult
  | RecordResult
  | AccessResult;
