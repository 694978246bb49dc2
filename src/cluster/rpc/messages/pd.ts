/**
 * Calls to PD, and their results. pd-codec.ts encodes them. A client sends them to any store, which forwards them to
 * PD.
 */

import type { ActiveSteering } from './active-steering.js';
import type { NodeStatus, ReportedStatus, SnapshotStatus } from './status.js';

/** The most timestamps that a client requests in one call. A user who may not write all keys cannot request more. */
export const TIMESTAMP_BATCH_MAX = 256;

/** Allocates consecutive timestamps. */
export interface TimestampCall {
  readonly kind: 'timestamp';
  readonly count: number;
  /** The timestamps must be greater than this version. */
  readonly above: number;
  /**
   * The oldest timestamp at which the caller still reads, or 0. PD keeps the safe point below it for another minute.
   */
  readonly oldest: number;
  /**
   * The store id of the PD member that the caller asks for its term at the same time. PD's leader may then respond with
   * an UnconfirmedResult. A store that forwards the call ignores this field.
   */
  readonly witness?: number | undefined;
}

/** Timestamps from a leader that has not asked a quorum. The caller may use them only after a matching TermResult. */
export interface UnconfirmedResult {
  readonly kind: 'unconfirmed';
  readonly first: number;
  /** The term of the leader. */
  readonly term: number;
  /** The peer id of the voter that the leader knows on the store of the witness. */
  readonly witnessPeerId: number;
}

/** Asks a PD member, as the witness of a request for timestamps, for its term. It needs cluster version 5. */
export interface TermCall {
  readonly kind: 'term';
}

/** Both numbers are 0 unless the member is an intact voter that follows a leader. */
export interface TermResult {
  readonly kind: 'term';
  readonly term: number;
  readonly peerId: number;
}

/** Allocates consecutive ids for stores and regions. */
export interface IdsCall {
  readonly kind: 'ids';
  readonly count: number;
}

/** The first of the allocated timestamps or ids. */
export interface AllocationResult {
  readonly kind: 'numbers';
  readonly first: number;
}

/** A store's heartbeat to PD. It is sent every second, or every few seconds by a store with thousands of regions. */
export interface ReportCall {
  readonly kind: 'report';
  readonly status: ReportedStatus;
  /** The oldest timestamp at which the store's clients still read, or 0. */
  readonly oldest: number;
}

/** The limits of MVCC garbage collection, which PD returns for every report. */
export interface SafePoints {
  /**
   * Transactions with a startTs at or below this timestamp can no longer write, and no new read may use such a
   * timestamp.
   */
  readonly safePoint: number;
  /**
   * No region holds a lock with a startTs at or below this timestamp, so compaction may drop the versions that it
   * hides.
   */
  readonly released: number;
}

/** Returns the named view of PD's dashboard as JSON. */
export interface ViewCall {
  readonly kind: 'view';
  readonly name: string;
}

/**
 * Lists the stores and PD's operators, after an optional command on one store.
 *
 *   look     only lists
 *   drain    moves all leaders and replicas off the store
 *   return   cancels a drain
 *   remove   removes an empty, stopped store from the registry
 */
export interface StoresCall {
  readonly kind: 'stores';
  readonly step: StoresStep;
  /** The store that the command applies to; 0 for `look`. */
  readonly storeId: number;
}

export type StoresStep = 'look' | 'drain' | 'return' | 'remove';

export interface StoresReport {
  readonly stores: readonly ReportedStore[];
  /** Running and planned operators come first, and then finished ones, newest first. */
  readonly operators: readonly ReportedOperator[];
  /** The Raft snapshots in the recent reports of the stores. */
  readonly snapshots?: readonly SnapshotStatus[] | undefined;
  /** The pause and the leader evictions that PD observes. Absent if there are none. */
  readonly steering?: ActiveSteering | undefined;
}

/**
 * The state of a store according to PD.
 *
 *   up         it reports regularly
 *   silent     it has not reported for several seconds, or not yet to this leader of PD
 *   dead       it has been silent for so long that its replicas are rebuilt elsewhere
 *   draining   its replicas are being moved away
 *   drained    it is drained and has no replicas left
 */
export type StoreState = 'up' | 'silent' | 'dead' | 'draining' | 'drained';

export interface ReportedStore {
  readonly storeId: number;
  readonly address: string;
  readonly host: string;
  readonly state: StoreState;
  readonly replicas: number;
  readonly leaders: number;
  /** The total size of its replicas. */
  readonly bytes: number;
  /** The free disk space. Without `diskBytes`, 0 means that it is unknown. */
  readonly freeBytes: number;
  /** The size of its files. Absent if the store has not reported it together with its free space. */
  readonly diskBytes?: number | undefined;
  /** The time since its last report. */
  readonly silentMs: number;
}

/** A `refused` operator is needed but impossible, and was never started. A `failed` one was started. */
export type OperatorState = 'planned' | 'running' | 'done' | 'failed' | 'refused';

/** An operator: one change that PD schedules for a region. */
export interface ReportedOperator {
  readonly state: OperatorState;
  readonly kind: 'lead' | 'move' | 'add' | 'remove' | 'merge';
  readonly regionId: number;
  /** The number of regions that were refused for the same reason. It is 1 in the other states. */
  readonly regions: number;
  /**
   * The source and target store ids, or 0 where the kind has none. For `merge`, `to` is the id of the target region.
   */
  readonly from: number;
  readonly to: number;
  readonly reason: string;
  /** Why the operator failed. */
  readonly problem: string;
  /** The time since a running operator started, or since a finished one ended. */
  readonly agoMs: number;
  /** How long the operator ran, or has been running. */
  readonly tookMs: number;
}

export type PdCall = TimestampCall | TermCall | IdsCall | ReportCall | StoresCall | ViewCall;

export type PdResult =
  | AllocationResult
  | UnconfirmedResult
  | TermResult
  | ({ readonly kind: 'report' } & SafePoints)
  | ({ readonly kind: 'stores' } & StoresReport)
  | { readonly kind: 'view'; readonly json: string };

/** PD as a store uses it. Every method rejects if PD does not respond in time. */
export interface Pd {
  /** The shortest round trip that the connection to the PD leader has had. Infinity if there is none. */
  readonly roundTripMs?: number;
  /**
   * Allocates `count` timestamps and returns the first. All are greater than `above`, and than any timestamp allocated
   * before this call.
   */
  timestamps(count: number, above: number): Promise<number>;
  /** Allocates `count` new ids and returns the first. */
  ids(count: number): Promise<number>;
  report(status: NodeStatus, oldest: number): Promise<SafePoints>;
  stores(call: StoresCall): Promise<StoresReport>;
  /** Returns a dashboard view as JSON text. */
  view(name: string): Promise<string>;
}

/** A PD member, as the PD leader sees it. */
export interface ControlPlaneMember {
  readonly id: number;
  readonly address: string;
  readonly isUp: boolean;
  /** False for a learner, and for a voter that ignores the leader. */
  readonly canVote: boolean;
}
