/** The status of a node and of its replicas. Clients route by it, admin tools show it, and stores report it to PD. */

import type { Alarm } from './alarms.js';

/** One peer of a region. */
export interface Member {
  /** The id of the peer in its Raft group. */
  readonly peerId: number;
  /** The store that holds the replica. */
  readonly storeId: number;
  /** A voter counts towards the majority, and a learner only receives the log. */
  readonly role: 'voter' | 'learner';
}

/**
 * The state of a replica. Besides the Raft roles, `waiting` is an uninitialized peer, `failed` is a replica that
 * stopped after an error, and `removed` is a peer that was removed from its region and may be added again.
 */
export type ReplicaRole = 'leader' | 'follower' | 'candidate' | 'learner' | 'failed' | 'waiting' | 'removed';

/** A region as one store's replica sees it. */
export interface RegionStatus {
  /** The id of the region. */
  readonly regionId: number;
  /** The first key of the region, or undefined if it has no lower bound. */
  readonly start: Uint8Array | undefined;
  /** The exclusive end of the region, or undefined if it has no upper bound. */
  readonly end: Uint8Array | undefined;
  /** The part of the region's epoch that splits and merges raise. */
  readonly rangeVersion: number;
  /** The part of the region's epoch that configuration changes raise. */
  readonly memberVersion: number;
  /** The peers of the region. */
  readonly members: readonly Member[];
  /** The id of the peer on this store. */
  readonly peerId: number;
  /** The Raft role of this peer, or else `waiting`, `failed` or `removed`. */
  readonly role: ReplicaRole;
  /** The Raft term of this peer. */
  readonly term: number;
  /** The store id of the leader, or 0 if it is unknown. */
  readonly leaderStore: number;
  /** The index of the first entry in its Raft log. */
  readonly firstIndex: number;
  /** The index of the last entry in its Raft log. */
  readonly lastIndex: number;
  /** The highest index that it knows to be committed. */
  readonly committed: number;
  /** The highest index that it has applied. */
  readonly applied: number;
  /** The replication progress of the other peers. Only a leader has it. */
  readonly progress: readonly {
    readonly storeId: number;
    readonly match: number;
    readonly isActive: boolean;
  }[];
  /**
   * True while the region keeps all versions from before a migration. An operator ends that with
   * `nokv regions drop-history`.
   */
  readonly keepsHistory: boolean;
  /** The highest version of any row. */
  readonly maxVersion: number;
  /** The timestamp below which the replica may drop old versions. */
  readonly safePoint: number;
  /** The lowest startTs of the locks in the region, or 0 if there are none. */
  readonly oldestLock: number;
  /** The target region of a prepared merge, or 0. The region accepts no writes while a merge is prepared. */
  readonly mergesInto: number;
  /** The approximate size of the replica on this store. */
  readonly bytes: number;
  /** The reads and writes per second and their bytes, averaged over the last ten seconds. */
  readonly traffic: Traffic;
  /** Why the replica does not take part in its Raft group, or an empty string if it does. */
  readonly problem: string;
}

/**
 * The client traffic of a replica per second, averaged over the last ten seconds. The leader serves nearly all of it.
 */
export interface Traffic {
  readonly reads: number;
  readonly writes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

export const NO_TRAFFIC: Traffic = { reads: 0, writes: 0, readBytes: 0, writtenBytes: 0 };

/** The status of a region about which nothing is known. */
export const NO_REPLICA: RegionStatus = {
  regionId: 0,
  start: undefined,
  end: undefined,
  rangeVersion: 0,
  memberVersion: 0,
  members: [],
  peerId: 0,
  role: 'failed',
  term: 0,
  leaderStore: 0,
  firstIndex: 0,
  lastIndex: 0,
  committed: 0,
  applied: 0,
  progress: [],
  keepsHistory: false,
  maxVersion: 0,
  safePoint: 0,
  oldestLock: 0,
  mergesInto: 0,
  bytes: 0,
  traffic: NO_TRAFFIC,
  problem: '',
};

/** A store and its address. */
export interface StoreAddress {
  /** The id of the store. */
  readonly storeId: number;
  /** The address of the store, as HOST:PORT. */
  readonly address: string;
}

/** The clocks of a node, in milliseconds. See docs/internals/placement-driver.md in the repository. */
export interface NodeClock {
  readonly wallMs: number;
  /** Cluster time minus wall time, as an operator has accepted it; 0 unless the cluster was realigned. */
  readonly offsetMs: number;
  /** The latest cluster time that the node knows; 0: it has no replica and has not heard from PD. */
  readonly timeMs: number;
}

/**
 * What the sender of a Raft snapshot is doing.
 *
 *   queued      the sender or the receiver is busy with another snapshot
 *   preparing   the sender flushes its memtables, or builds the next tables
 *   sending     the receiver pulls the tables
 *   installing  the receiver has all tables, and verifies and installs them
 *   failed      the last attempt has failed, or none can start; the leader tries again
 */
export type SnapshotPhase = 'queued' | 'preparing' | 'sending' | 'installing' | 'failed';

/** The progress of a Raft snapshot, as its sender reports it. */
export interface SnapshotStatus {
  readonly regionId: number;
  readonly fromStore: number;
  readonly toStore: number;
  readonly phase: SnapshotPhase;
  /** The bytes that this attempt has sent, without repeated chunks. */
  readonly sentBytes: number;
  /** An estimate until the sender has built the last table. It is never below `sentBytes`. */
  readonly totalBytes: number;
  /** The average of the last few seconds. */
  readonly bytesPerSecond: number;
  /** Why the last attempt has failed. It is empty again once a new attempt has sent data. */
  readonly problem: string;
}

/**
 * The counters from which PD charts the load of a store. They count from the start of the process, so a lost or
 * repeated report does no harm.
 */
export interface StoreLoad {
  /** The time that the counters cover, by the store's monotonic clock. */
  readonly uptimeMs: number;
  /** The size of the store's tables, value log, WAL and Raft log. */
  readonly diskBytes: number;
  /**
   * The number of requests in each bucket of a latency histogram (base/time/duration-histogram.ts), without the
   * trailing zeros.
   */
  readonly reads: readonly number[];
  readonly writes: readonly number[];
}

/** A list that is read in parts. An array is one, and so is a list that decodes its items only when they are read. */
export interface Sliceable<T> {
  readonly length: number;
  /** Returns the items from index `from` up to `to`, or to the end of the list if that comes first. */
  slice(from: number, to: number): readonly T[];
}

/** A status in a report to PD. PD decodes the replicas slice by slice, because its thread also serves timestamps. */
export interface ReportedStatus extends Omit<NodeStatus, 'regions'> {
  readonly regions: Sliceable<RegionStatus>;
}

/** The result of `ClusterClient.status`: one node's view of itself, its regions and the other stores. */
export interface NodeStatus {
  /** The name of the cluster. */
  readonly clusterId: string;
  /** The id of the store that has responded. */
  readonly storeId: number;
  /** The name of the machine. Stores on the same host may fail together. */
  readonly host: string;
  /** The free disk space, or 0 if it is unknown. */
  readonly freeBytes: number;
  /** The addresses of all stores that the node knows, starting with its own. */
  readonly stores: readonly StoreAddress[];
  /** The replicas on this node. */
  readonly regions: readonly RegionStatus[];
  /** The node's wall time and cluster time. Absent for PD. */
  readonly clock?: NodeClock | undefined;
  /** The faults that the node has noticed about itself. */
  readonly alarms?: readonly Alarm[] | undefined;
  /** True if the workdir of the node is encrypted, and absent otherwise. */
  readonly isEncrypted?: boolean | undefined;
  /**
   * The Raft snapshots that the store sends or has to send.
   * @internal
   */
  readonly snapshots?: readonly SnapshotStatus[] | undefined;
  /**
   * True while the store has tables whose size samples it lacks, so that a large region may seem small. Absent
   * otherwise.
   * @internal
   */
  readonly hasGuessedSizes?: boolean | undefined;
  /**
   * Present only in a report to PD.
   * @internal
   */
  readonly load?: StoreLoad | undefined;
}
