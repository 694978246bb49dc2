/**
 * The envelopes of an RPC. A Request carries one Call, and its response carries a Result or a Failure. The calls are
 * defined by subject in kv.ts, execute.ts, ingest.ts, txn.ts, changes.ts, follow.ts, admin.ts and pd.ts.
 *
 * A write carries a request id, so that a client can resend it safely. A region that finds the id in its deduplication
 * table repeats the original response. If the table no longer reaches back far enough, the outcome is `unknown`.
 *
 * Decoded byte arrays are views of a network buffer. Code that keeps a small one for long should copy it.
 */

import type { Details, NokvErrorCode } from '../../../base/errors.js';
import type { RequestTrace } from '../slow/request-trace.js';
import type { AdminCall, AdminResult } from './admin.js';
import type { BackupCall, BackupResult } from './backup.js';
import type { ChangesCall, ChangesResult } from './changes.js';
import type { ClientsCall, ClientsResult } from './clients.js';
import type { ExecuteCall, ExecuteResult } from './execute.js';
import type { FollowCall, FollowResult } from './follow.js';
import type { BulkCall, PieceResult } from './ingest.js';
import type { KvCall, KvResult } from './kv.js';
import type { PdCall, PdResult } from './pd.js';
import type { TxnCall, TxnResult } from './txn.js';

export type Call =
  | KvCall
  | ExecuteCall
  | BackupCall
  | BulkCall
  | TxnCall
  | ChangesCall
  | ClientsCall
  | FollowCall
  | AdminCall
  | PdCall;

export type Result =
  | KvResult
  | ExecuteResult
  | BackupResult
  | PieceResult
  | TxnResult
  | ChangesResult
  | ClientsResult
  | FollowResult
  | AdminResult
  | PdResult;

/** The request id of a write. It stays the same when the write is resent, and is never used for another write. */
export interface RequestId {
  /** The id of the client: a random number below 2^53. */
  readonly client: number;
  /** The sequence number of the write within that client. */
  readonly number: number;
  /**
   * A lower bound for when the write was first sent, on the receiving store's monotonic clock (`clockMs` of its
   * responses). May be negative.
   */
  readonly sentMs: number;
  /**
   * True if an earlier attempt got no response and may still arrive. The region must then record its decision in the
   * Raft log even if the write changes nothing, so that the delayed attempt finds the decision and is not applied.
   */
  readonly isRepeated: boolean;
  /** The sequence numbers of this client's writes that the leader must have decided before it evaluates this one. */
  readonly predecessors?: readonly number[] | undefined;
}

/** A request names at most this many predecessors. */
export const PREDECESSORS_MAX = 64;

/** The refusal of a write whose predecessors the leader has not all decided. The client sends it again behind them. */
export const OUT_OF_ORDER: Failure = {
  code: 'NOKV_REFUSED',
  message: 'Cannot write yet: an earlier write of the same client must go first',
  hint: '',
  isRetryable: false,
  details: { reason: 'out of order' },
};

export interface Request {
  /** The time left until the caller's deadline. */
  readonly leftMs: number;
  /** The target region, or 0 if the request names none. */
  readonly regionId: number;
  /** The epoch version of the region as the client knows it. 0 accepts any version. */
  readonly rangeVersion: number;
  /**
   * The term of the leader that the request is meant for. In another term the request is refused without effect. 0
   * accepts any term.
   */
  readonly term: number;
  /** The request id, if the call is a write. */
  readonly requestId: RequestId | undefined;
  readonly call: Call;
  /** The `run` of the restore that sends the request (restore-state.ts). Other clients send none. */
  readonly restoreRun?: number | undefined;
  /** The server sets this on a read that it has received. It is not part of the message. */
  room?: ResponseRoom;
  /** The server sets this on every request that it has received. It is not part of the message either. */
  trace?: RequestTrace | undefined;
}

/** The memory that the responses to one caller may take until the caller reads them. */
export interface ResponseRoom {
  /** True if a read must be refused instead of evaluated. */
  readonly isFull: boolean;
  /** Counts a result. It must be called before the next read is evaluated. */
  add(result: Result): void;
}

/** The fields of a NokvError, as they travel in a response. */
export interface Failure {
  readonly code: NokvErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly isRetryable: boolean;
  readonly details: Details;
}

/**
 * The response to a request. If the failure is retryable, the caller may try again: after `none` with a new request id,
 * and after `unknown` only with the same one. Only `done` says anything about earlier attempts with that id.
 */
export interface RpcResponse {
  /**
   * `done`: the call has a result, which for a write may be a condition that did not hold. `none`: this attempt had no
   * effect and never will. `unknown`: the write may have been applied, or may still be.
   */
  readonly outcome: 'done' | 'none' | 'unknown';
  /** The monotonic clock of the responding process. Clients use it to compute the `sentMs` of request ids. */
  readonly clockMs: number;
  /** The store id and the term of the region's leader as far as this store knows them, or 0. */
  readonly leaderStore: number;
  readonly term: number;
  /** Set if the outcome is `done`. */
  readonly result: Result | undefined;
  /** Set for the other outcomes. */
  readonly failure: Failure | undefined;
}

/** The calls that the cluster page counts as reads, and as writes. */
export const READ_CALLS: readonly Call['kind'][] = ['get', 'scan'];
export const WRITE_CALLS: readonly Call['kind'][] = ['write', 'prewrite', 'resolve', 'execute'];

const RELEASED_LABELS: Partial<Record<Call['kind'], string>> = {
  prewrite: 'lock',
  resolve: 'settle',
};

/**
 * Returns the name of a kind of call in request metrics and in the audit log. Those names are released, so two differ
 * from their kinds.
 */
export const labelOf = (kind: Call['kind']): string => RELEASED_LABELS[kind] ?? kind;
