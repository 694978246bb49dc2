/**
 * What travels between clients and stores, and between stores, as plain data; src/rpc has the bytes.
 *
 * A write carries its name, so that a client may send it again without doing it twice: the answer to a name that was
 * seen is repeated, and where nobody can tell any more the outcome is `unknown`.
 *
 * Bytes that were received are views of what came together with them: who keeps a few for long copies them.
 */
import type { Details, NokvErrorCode } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { ChangesCall, ChangesResult } from './changes.js';
import type { RecordCall, RecordResult } from './cluster-record.js';
import type { DigestTotals } from './digest-totals.js';
import type { EstimateCall, EstimateResult } from './estimate.js';
import type { StoresCall, StoresReport } from './stores-report.js';

/** Keys and values of one write, bytes. */
export const WRITE_BYTES_MAX = 16 * MIB;
/** Operations and conditions of one write. */
export const WRITE_OPERATIONS_MAX = 100_000;
/** What a transaction depends on: the rows that it writes, and as many others. */
export const UNCHANGED_MAX = 2 * WRITE_OPERATIONS_MAX;
/** Of their keys. */
export const UNCHANGED_BYTES_MAX = 16 * MIB;

/** A put or a delete of one row. `family` is the byte of engine/key.ts. */
export type RowOperation = PutOperation | DeleteOperation;

export interface PutOperation {
  readonly type: 'put';
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** From the moment at which the leader takes the write, milliseconds; 0: it does not expire, or at `expiresAt`. */
  readonly ttlMs: number;
  /** Wall milliseconds; 0: never, or by `ttlMs`. */
  readonly expiresAt: number;
}

export interface DeleteOperation {
  readonly type: 'del';
  readonly family: number;
  readonly key: Uint8Array;
}

/** What must hold when a write is taken. `value` undefined: there is none. */
export interface Condition {
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** One row, or all from `start` up to `end`; undefined: no bound. */
export type KeyOrRange =
  | { readonly key: Uint8Array }
  | { readonly start: Uint8Array | undefined; readonly end: Uint8Array | undefined };

/** A row, or all rows of a range, as a reader has found them: nobody has written there since, and what lived lives. */
export interface Unchanged {
  readonly family: number;
  readonly rows: KeyOrRange;
  /** The version of the moment of the read. */
  readonly since: number;
  /** Of a row that was found: when it expires, wall milliseconds; 0: never, or it was not there. */
  readonly expiresAt: number;
}

/** All rows from `start` up to `end`; undefined: no bound. */
export interface RowRange {
  readonly family: number;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

/** Rows that one write may clear, */
export const CLEAR_ROWS_MAX = 50_000;
/** and bytes of their keys. */
export const CLEAR_BYTES_MAX = 4 * MIB;
/** `details.reason` of a write that clears more. */
export const CLEAR_REFUSED = 'too many rows to clear';

/** All or nothing, at one moment. */
export interface WriteCall {
  readonly kind: 'write';
  readonly conditions: readonly Condition[];
  /** `unmet` in the answer counts them after the conditions. */
  readonly unchanged?: readonly Unchanged[] | undefined;
  /** Emptied before the operations; refused with CLEAR_REFUSED when that are too many rows for one write. */
  readonly clears?: readonly RowRange[] | undefined;
  readonly operations: readonly RowOperation[];
  /** Of a transaction that has read at a timestamp: this one. */
  readonly start?: number | undefined;
}

export interface GetCall {
  readonly kind: 'get';
  readonly family: number;
  readonly keys: readonly Uint8Array[];
  /** The answer ends after the value that passes it: the caller asks for the rest, at the moment that the answer names. */
  readonly bytesMax: number;
  /** undefined: now. */
  readonly at: ReadMoment | undefined;
}

/** A page of a scan. All pages of one scan are of one moment: the answer of the first one names it. */
export interface ScanCall {
  readonly kind: 'scan';
  readonly family: number;
  /** Inclusive. */
  readonly start: Uint8Array | undefined;
  /** Exclusive. */
  readonly end: Uint8Array | undefined;
  readonly isReverse: boolean;
  readonly rowsMax: number;
  /** A page ends after the row that passes it. */
  readonly bytesMax: number;
  readonly isKeysOnly: boolean;
  /** undefined: now. */
  readonly at: ReadMoment | undefined;
}

/** A state of the rows: the versions up to one, and the wall time that decides what has expired. */
export interface ReadMoment {
  /** Asked with 0: what there was at `timeMs`; the answer names the version. */
  readonly version: number;
  readonly timeMs: number;
  /**
   * Means something to this region alone, which has named it, or is to be asked for a wall time; 0: a timestamp or a wall time, good for
   * all regions.
   */
  readonly regionId: number;
}

/** A row, by the byte of its family and its user key. */
export interface RowKey {
  readonly family: number;
  readonly key: Uint8Array;
}

/** A transaction that writes to several regions, as its locks name it. */
export interface TransactionId {
  /** The timestamp with which its commit began: no other one has it. */
  readonly start: number;
  /** One of the rows that it writes: the region of this row decides what becomes of it. */
  readonly primary: RowKey;
}

/**
 * The first half of a commit over several regions: as a write, but its rows are locked with what they shall be, and nobody sees a change
 * yet. Sent again it does no harm.
 */
export interface LockCall extends Omit<WriteCall, 'kind'> {
  readonly kind: 'lock';
  readonly transaction: TransactionId;
}

/**
 * The second half. The region of the primary row decides, once; the others do what it has decided.
 *
 *   commit     the locked rows get what their locks hold, at `version`
 *   roll-back  the locks go
 *   ask        what became of it? One whose locks are overdue is rolled back. To the region of the primary row only
 *   extend     its locks are not overdue for another while. Likewise
 */
export interface SettleCall {
  readonly kind: 'settle';
  readonly transaction: TransactionId;
  /** A key of the region that is meant: of one that has it no more nothing is believed. */
  readonly key: Uint8Array;
  readonly step: SettleStep;
  /** Of `commit`: a timestamp that was given out after all locks were there; else 0. */
  readonly version: number;
  /** Of `ask`: a lock in another region is overdue. One that is not there yet in the region of the primary row never will be. */
  readonly isOverdue: boolean;
}

export type SettleStep = 'commit' | 'roll-back' | 'ask' | 'extend';

/** A serializable transaction reads again at the timestamp of its commit: is all as it was? Answered as a write that does nothing. */
export interface ValidateCall {
  readonly kind: 'validate';
  readonly unchanged: readonly Unchanged[];
  /** Of the transaction, whose own locks do not count. */
  readonly start: number;
  /** Of the commit. */
  readonly version: number;
}

/** Any store passes it on to the control plane. */
export interface TimestampCall {
  readonly kind: 'timestamp';
  /** How many in a row; the answer names the first. */
  readonly count: number;
  /** The answer is later than this version. */
  readonly above: number;
  /** The oldest timestamp at which the caller still reads; 0: none. What it can read then stays for another minute. */
  readonly oldest: number;
}

/** Numbers that were never given out before: for stores, regions and whoever needs them. Any store passes it on to the control plane. */
export interface IdsCall {
  readonly kind: 'ids';
  readonly count: number;
}

/** A store tells the control plane how it is doing: every second, with thousands of regions every few. */
export interface ReportCall {
  readonly kind: 'report';
  readonly status: NodeStatus;
  /** The oldest timestamp at which its clients still read; 0: none. */
  readonly oldest: number;
}

/** What the page of the control plane shows, by its name there. Any store passes it on to the control plane. */
export interface ViewCall {
  readonly kind: 'view';
  readonly name: string;
}

/** Of the node, from its memory: never waits for a quorum. With a term in the request: of its leader, which asks a quorum first. */
export interface StatusCall {
  readonly kind: 'status';
}

/** Another store shall lead the region. The answer is the status of the node that was asked; the change comes soon after it, or not. */
export interface LeadCall {
  readonly kind: 'lead';
  readonly storeId: number;
}

/** A replica joins the region, or leaves it. Answered as LeadCall; a new one votes when it has caught up. */
export interface MembersCall {
  readonly kind: 'members';
  readonly isAdded: boolean;
  readonly storeId: number;
  /** The new replica's id. In a removal, PD names the replica that it means, and an operator sends 0. */
  readonly peerId: number;
  /** Where others reach the store; '': as they know it. */
  readonly address: string;
  /** Of one that is added: the store whose replica leaves for it. */
  readonly replaces?: number;
}

/**
 * The region becomes two: the new one has the rows from `key` on. Answered as LeadCall. Before it, a replica waits on each store of a
 * member, by `join` with the id of the new region.
 */
export interface SplitCall {
  readonly kind: 'split';
  readonly key: Uint8Array;
  /** Of the new one: an id that the control plane has given out. */
  readonly regionId: number;
  /** Ids of its replicas, as their stores have drawn them. */
  readonly peers: readonly { readonly storeId: number; readonly peerId: number }[];
}

/**
 * The region becomes part of its neighbour, on the same stores. Answered as LeadCall; what becomes of it the statuses show. The stores
 * bring it to an end by themselves: it is taken in, or free again.
 */
export interface MergeCall {
  readonly kind: 'merge';
  /** 0: nothing is done. Who answers knows what merges are: nobody else may get entries about them. */
  readonly into: number;
}

/** Versions that an application wrote before a migration may go. Answered as LeadCall; `RegionStatus.keepsHistory` shows when. */
export interface DropHistoryCall {
  readonly kind: 'drop-history';
}

/** To a store that waits to be taken in: which cluster will do so. Answered as LeadCall, when it is durable. */
export interface JoinCall {
  readonly kind: 'join';
  readonly clusterId: string;
  /** The replica is for a region that is to be split off from this one, while its range has this version. Behind that it goes by itself. */
  readonly from?: { readonly regionId: number; readonly rangeVersion: number } | undefined;
}

/** The region for which a replica was drawn by `join` is not born: the store gives it up. Answered as LeadCall, when it is durable. */
export interface ForgetCall {
  readonly kind: 'forget';
  readonly peerId: number;
}

/** Of any replica, not only of the leader: a digest of its rows at one moment, as many as go into a turn. The caller asks for the rest. */
export interface DigestCall {
  readonly kind: 'digest';
  readonly family: number;
  /** Inclusive. */
  readonly start: Uint8Array | undefined;
  /** Exclusive. */
  readonly end: Uint8Array | undefined;
  readonly rowsMax: number;
  /** Refused with NOKV_BUSY until the replica has applied the log so far. */
  readonly applied: number;
  readonly at: ReadMoment;
}

/** The store adds the lead of the cluster time over the clocks to the time offset. Answered with its status, when that is durable. */
export interface RealignTimeCall {
  readonly kind: 'realign-time';
}

export type Call =
  | RealignTimeCall
  | WriteCall
  | GetCall
  | ScanCall
  | EstimateCall
  | ChangesCall
  | StatusCall
  | RecordCall
  | LeadCall
  | MembersCall
  | JoinCall
  | ForgetCall
  | DigestCall
  | DropHistoryCall
  | SplitCall
  | MergeCall
  | LockCall
  | SettleCall
  | ValidateCall
  | TimestampCall
  | IdsCall
  | ReportCall
  | StoresCall
  | ViewCall;

/** The name of a write: never used for another one. */
export interface CommandId {
  /** Random, below 2^53, drawn by each client. */
  readonly client: number;
  /** Counts the writes of that client. */
  readonly number: number;
  /** Not after the moment at which it was first sent, in `Answer.clockMs` of the store that is asked now; may be negative. */
  readonly sentMs: number;
  /**
   * It was sent before, and that is unanswered and may still arrive. So the answer has to be an entry of the log also when
   * it changes nothing: what arrives later finds it.
   */
  readonly isRepeated: boolean;
}

export interface Request {
  /** How long the caller still waits. */
  readonly leftMs: number;
  /** 0: of no region. */
  readonly regionId: number;
  /** Range version of the region as the client knows it; 0: any. */
  readonly rangeVersion: number;
  /** Of the leader it is meant for: another term refuses it, nothing done. 0: any. */
  readonly term: number;
  /** Of writes. */
  readonly command: CommandId | undefined;
  readonly call: Call;
}

export interface FoundValue {
  readonly value: Uint8Array;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

export interface FoundRow extends FoundValue {
  readonly key: Uint8Array;
}

export type Result =
  | {
      readonly kind: 'write';
      /** Which of the conditions did not hold, the first one: nothing was written, and nothing will be. -1: all held. */
      readonly unmet: number;
    }
  | {
      readonly kind: 'get';
      /** Of the first keys: at least one, all when they fit. */
      readonly values: readonly (FoundValue | undefined)[];
      readonly at: ReadMoment;
      /** The leader's time, wall milliseconds: what is to expire is counted from it. */
      readonly nowMs: number;
    }
  | {
      readonly kind: 'scan';
      readonly rows: readonly FoundRow[];
      /** There are no rows after the last one. */
      readonly isEnd: boolean;
      readonly at: ReadMoment;
      /** As that of `get`. */
      readonly nowMs: number;
    }
  | ChangesResult
  | EstimateResult
  | RecordResult
  | { readonly kind: 'status'; readonly status: NodeStatus }
  | {
      readonly kind: 'digest';
      readonly totals: DigestTotals;
      /** Where to go on; undefined: that was all. */
      readonly next: Uint8Array | undefined;
    }
  | {
      readonly kind: 'lock';
      /** As that of `write`: then nothing is locked. */
      readonly unmet: number;
      /** The highest one in the region: the commit has to be later. */
      readonly version: number;
    }
  | {
      readonly kind: 'settle';
      readonly state: TransactionState;
      /** Of one that is committed; else 0. */
      readonly version: number;
    }
  /** The first of those that were asked for: timestamps, or ids. */
  | { readonly kind: 'numbers'; readonly first: number }
  | ({ readonly kind: 'report' } & SafePoints)
  | ({ readonly kind: 'stores' } & StoresReport)
  | { readonly kind: 'view'; readonly json: string };

/** `open`: nobody knows yet. */
export type TransactionState = 'open' | 'committed' | 'rolled-back';

/** How far history may go, as the control plane says it to all stores. */
export interface SafePoints {
  /** Transactions that began at or below this timestamp write nothing more, and nobody begins to read there. */
  readonly safePoint: number;
  /** No lock of such a transaction is left in any region: older versions may go. */
  readonly released: number;
}

/** What went wrong, as a NokvError says it. */
export interface Failure {
  readonly code: NokvErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly isRetryable: boolean;
  readonly details: Details;
}

/**
 * The caller asks again when the failure is retryable: with outcome `none` anew, with `unknown` under the same name. Only
 * `done` says something about earlier requests of that name.
 */
export interface Answer {
  /**
   * `done`: the call was answered, for a write also by a condition that did not hold. `none`: this request did nothing, and
   * will do nothing. `unknown`: the write may be there, or may still come.
   */
  readonly outcome: 'done' | 'none' | 'unknown';
  /** Monotonic clock of the answering process: what CommandId.sentMs counts in. */
  readonly clockMs: number;
  /** Of the region, as far as this store knows: store id, or 0; and its term, or 0. */
  readonly leaderStore: number;
  readonly term: number;
  /** With outcome `done`. */
  readonly result: Result | undefined;
  /** With the other outcomes. */
  readonly failure: Failure | undefined;
}

/** One replica of a region. */
export interface Member {
  readonly peerId: number;
  readonly storeId: number;
  readonly role: 'voter' | 'learner';
}

/** `waiting`: to begin, or to be added; `removed`: it waits to be added again. */
export type ReplicaRole =
  'leader' | 'follower' | 'candidate' | 'learner' | 'failed' | 'waiting' | 'removed';

/** Of a region on the answering store. */
export interface RegionStatus {
  readonly regionId: number;
  /** User keys; undefined: no bound. */
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  readonly rangeVersion: number;
  readonly memberVersion: number;
  readonly members: readonly Member[];
  readonly peerId: number;
  readonly role: ReplicaRole;
  readonly term: number;
  /** 0: none known. */
  readonly leaderStore: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly committed: number;
  readonly applied: number;
  /** Of the leader: how far the other members are. */
  readonly progress: readonly {
    readonly storeId: number;
    readonly match: number;
    readonly isActive: boolean;
  }[];
  /** Versions of a migrated application stay until an operator agrees. */
  readonly keepsHistory: boolean;
  /** The highest version of a row. */
  readonly maxVersion: number;
  readonly safePoint: number;
  /** When the oldest transaction began that has locks here; 0: there are no locks. */
  readonly oldestLock: number;
  /** The region that is about to take this one in: nothing is written here meanwhile. 0: none. */
  readonly mergesInto: number;
  /** About what its rows take on this store. */
  readonly bytes: number;
  readonly traffic: Traffic;
  /** Why this replica takes no part; '' when it does. */
  readonly problem: string;
}

/** Rows that a replica has read and written for its clients, a second, over the last ten. The leader does nearly all of it. */
export interface Traffic {
  readonly reads: number;
  readonly writes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

export const NO_TRAFFIC: Traffic = { reads: 0, writes: 0, readBytes: 0, writtenBytes: 0 };

/** What is said of a region of which nothing is known. */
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

export interface StoreAddress {
  readonly storeId: number;
  readonly address: string;
}

/** The clocks of a node, in milliseconds. docs/operations/time.md */
export interface NodeClock {
  readonly wallMs: number;
  /** Cluster time minus wall time, as an operator has accepted it; 0 unless the cluster was realigned. */
  readonly offsetMs: number;
  /** The latest cluster time that the node knows; 0: it has no replica and has not heard from PD. */
  readonly timeMs: number;
}

export interface NodeStatus {
  readonly clusterId: string;
  readonly storeId: number;
  /** Names the machine on which it runs: stores with the same one may fail together. */
  readonly host: string;
  /** Of its disk; 0: not known. */
  readonly freeBytes: number;
  /** Of all stores that the node knows, its own first. */
  readonly stores: readonly StoreAddress[];
  readonly regions: readonly RegionStatus[];
  /** Absent for PD and for stores of older releases. */
  readonly clock?: NodeClock | undefined;
}

/** What a store needs of the control plane. */
export interface Pd {
  /**
   * The first of `count` timestamps in a row. All of them are later than any that was given out before this call, and than `above`.
   * @throws (rejects) when no answer comes in time
   */
  timestamps(count: number, above: number): Promise<number>;
  /** The first of `count` numbers that were never given out before. @throws (rejects) likewise */
  ids(count: number): Promise<number>;
  /** @throws (rejects) likewise */
  report(status: NodeStatus, oldest: number): Promise<SafePoints>;
  /** @throws (rejects) likewise */
  stores(call: StoresCall): Promise<StoresReport>;
  /** JSON. @throws (rejects) likewise */
  view(name: string): Promise<string>;
}
