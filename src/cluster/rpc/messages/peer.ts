/**
 * The one-way messages between stores. peer-codec.ts encodes them. The two parts of a region's epoch are `epochVersion`
 * (TiKV's `version`, raised by splits and merges) and `confVersion` (TiKV's `conf_ver`, raised by configuration
 * changes).
 */

import type { Message } from '../../../raft/core/index.js';

/**
 * A Raft message with its region and the sender's epoch. The receiver drops a message that is addressed to another peer
 * id.
 */
export interface RaftEnvelope {
  readonly regionId: number;
  readonly epochVersion: number;
  readonly confVersion: number;
  /** `from` and `to` are peer ids. */
  readonly message: Message;
}

/**
 * Part of the bootstrap of a new region, in which its stores agree on each other's peer ids
 * (raftstore/region/bootstrap-agreement.ts).
 */
export interface BootstrapMessage {
  readonly regionId: number;
  readonly storeId: number;
  readonly peerId: number;
  /** The peer ids by store id that the sender has persisted. Undefined until it has heard from all stores. */
  readonly kept: ReadonlyMap<number, number> | undefined;
  /** True if the sender has finished the bootstrap, and is replying to a store that has not. */
  readonly isStarted: boolean;
}

/**
 * A peer that hears from no leader asks the other stores whether it has been removed. A store replies if it has applied
 * a later configuration that lacks the peer. That reply is final, because peer ids are never reused.
 */
export interface RemovalMessage {
  readonly regionId: number;
  /** The peer that may have been removed. */
  readonly peerId: number;
  /** The configuration version that the sender has applied. */
  readonly confVersion: number;
  /** False in the request and true in the reply. A peer that is still a member gets no reply. */
  readonly isRemoved: boolean;
}

/**
 * Coordinates a prepared merge of the source `regionId` into the target `into` (raftstore/admin/merge.ts). Each store
 * of the source sends one of the first three states to the other stores at every tick. Any store that knows the result
 * replies. The states are:
 *
 *   ready    the sender has all rows of the source, and has the target at the expected epoch version
 *   waiting  the sender's replica of the target lags or is missing
 *   over     the source's leader gives up, so the target should raise its epoch version, which makes the merge
 *            impossible
 *   taken    a reply: the merge was committed
 *   free     a reply: the merge can never be committed, so the source may roll it back
 *
 * An uninitialized replica also sends `waiting`, with `into` 0, to learn whether its region has been merged away.
 */
export interface MergeMessage {
  readonly regionId: number;
  readonly into: number;
  /** The epoch version of the target region that the merge expects. */
  readonly version: number;
  /** The log index of the source's prepare-merge entry. */
  readonly index: number;
  readonly state: MergeMessageState;
}

export type MergeMessageState = 'ready' | 'waiting' | 'over' | 'taken' | 'free';

/** Requests the next chunk of a Raft snapshot that the leader has offered (raftstore/snapshot/receive.ts). */
export interface SnapshotPull {
  readonly regionId: number;
  /** The id of the snapshot, from the offer. */
  readonly ticket: number;
  /** The index of a file in the snapshot. `at` is the byte offset in that file. */
  readonly file: number;
  readonly at: number;
  /** True if the snapshot has been installed or is no longer needed, so that the sender can delete it. */
  readonly isDone: boolean;
}

/** The reply to a SnapshotPull: `data` lies at the offset `at` of a file whose total size is `fileBytes`. */
export interface SnapshotChunk {
  readonly regionId: number;
  readonly ticket: number;
  /** `gone` means that the snapshot no longer exists, and `waits` that the sender is still generating it. */
  readonly state: ChunkState;
  /** The number of files in the snapshot. */
  readonly files: number;
  readonly file: number;
  readonly fileBytes: number;
  readonly at: number;
  readonly data: Uint8Array;
}

export type ChunkState = 'gone' | 'waits' | 'data';

/**
 * The leader tells its followers that the idle region hibernates until the next request or message
 * (raftstore/lifecycle/hibernate.ts).
 */
export interface HibernateMessage {
  /** With 0, the message is only a heartbeat of the sending store. */
  readonly regionId: number;
  readonly term: number;
  /** The index of the leader's last log entry. */
  readonly index: number;
  /** Present in a follower's reply: the floor of its store (raftstore/txn/safe-point-floor.ts). */
  readonly floor?: number;
}

/**
 * A store that lacks the cluster identity requests it from another peer of a region, or gets the reply
 * (raftstore/lifecycle/identity-search.ts). The identity is the random number in the cluster record, not the
 * `clusterId` string.
 */
export interface IdentityMessage {
  readonly regionId: number;
  /** The peer ids of the sender and the receiver. Only a store of the same cluster knows both. */
  readonly from: number;
  readonly to: number;
  /** The identity if `isDecided` is set. Otherwise the sender's proposal, or 0. */
  readonly identity: number;
  readonly isDecided: boolean;
}

/**
 * The wall clock of the sender and the time offset of the cluster, in milliseconds (raftstore/clock-exchange.ts).
 */
export interface ClockMessage {
  readonly wallMs: number;
  /**
   * The amount that every node adds to its wall clock to get the cluster time. `nokv stores realign-time` raises it.
   */
  readonly offsetMs: number;
}

/** How fit the sending store is to lead (raftstore/fitness/fitness.ts). */
export interface FitnessMessage {
  /** The sum of the store's faults (raftstore/fitness/handicaps.ts). */
  readonly handicap: number;
  /** The mean duration of the recent syncs of the Raft log in microseconds, or 0 if there were none. */
  readonly syncUs: number;
  /** The bytes that the disk can take before the store counts as full. Infinity if there is plenty of space. */
  readonly spareBytes: number;
  /** The regions whose replicas on this store are unfit to lead. */
  readonly unfitRegions: readonly number[];
}

/** A store with more unfit replicas than this reports all of its replicas as unfit. */
export const UNFIT_REGIONS_MAX = 1_000;

/**
 * A replica that is corrupt or lacks disk space asks its leader for a Raft snapshot (raftstore/repair). Since protocol
 * version 4.
 */
export interface RepairMessage {
  readonly regionId: number;
  /** The sender's peer id. */
  readonly peerId: number;
}

/** A one-way message between stores. It may be lost. The type of its payload documents each kind. */
export type PeerMessage =
  | { readonly kind: 'raft'; readonly envelope: RaftEnvelope }
  | { readonly kind: 'first-start'; readonly payload: BootstrapMessage }
  | { readonly kind: 'removal'; readonly payload: RemovalMessage }
  | { readonly kind: 'merge'; readonly payload: MergeMessage }
  | { readonly kind: 'hibernate'; readonly payload: HibernateMessage }
  | { readonly kind: 'identity'; readonly payload: IdentityMessage }
  | { readonly kind: 'clock'; readonly payload: ClockMessage }
  | { readonly kind: 'fitness'; readonly payload: FitnessMessage }
  | { readonly kind: 'repair'; readonly payload: RepairMessage }
  | { readonly kind: 'pull'; readonly payload: SnapshotPull }
  | { readonly kind: 'snapshot-chunk'; readonly payload: SnapshotChunk };
