/**
 * Key-value calls and their results: writes within one region, point reads, scans and size estimates. kv-codec.ts
 * encodes them.
 */

import type { RowRange, UserRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { isNumberUpdate, type RowUpdate } from '../../../base/rows/row-update.js';

/** The limit on the keys and values of one write, in bytes. */
export const WRITE_BYTES_MAX = 16 * MIB;
/** The limit on the operations and conditions of one write. */
export const WRITE_OPERATIONS_MAX = 100_000;
/** The limit on the read set of a transaction: the rows that it writes, and as many others. */
export const UNCHANGED_MAX = 2 * WRITE_OPERATIONS_MAX;
/** The limit on the keys of a read set, in bytes. */
export const UNCHANGED_BYTES_MAX = 16 * MIB;
/** The most ranges that one write may clear. The leader scans each of them. */
export const CLEAR_RANGES_MAX = 1_000;
/** The most rows that one write may clear. */
export const CLEAR_ROWS_MAX = 50_000;
/** The limit on the keys that one write may clear, in bytes. */
export const CLEAR_BYTES_MAX = 4 * MIB;
/** The `details.reason` of a write that is refused because it clears more than these limits. */
export const CLEAR_REFUSED = 'too many rows to clear';

/** A put or a delete of one row. In all calls, `family` is the column family byte of engine/key.ts. */
export type RowOperation = PutOperation | DeleteOperation;

export interface PutOperation {
  readonly type: 'put';
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /**
   * The time to live in milliseconds. It counts from when the leader accepts the write, or from the startTs of a
   * prewrite. 0 means that `expiresAt` applies.
   */
  readonly ttlMs: number;
  /** The expiry time in milliseconds since 1970. If both fields are 0, the row does not expire. */
  readonly expiresAt: number;
  /** Makes the put depend on the newest row. The other fields then apply if there is none. */
  readonly update?: RowUpdate | undefined;
}

export const hasUpdate = (operation: RowOperation): boolean =>
  operation.type === 'put' && operation.update !== undefined;

/** True for an `add`, `min` or `max`. */
export const isAtomicOperation = (operation: RowOperation): boolean =>
  operation.type === 'put' && isNumberUpdate(operation.update);

export const hasAtomicOperation = ({ operations }: Pick<WriteCall, 'operations'>): boolean =>
  operations.some(isAtomicOperation);

/** True for a write that depends only on its own keys, because it has neither a read set nor a range. */
export const isPlainWrite = ({ unchanged, clears }: WriteCall): boolean =>
  (unchanged?.length ?? 0) + (clears?.length ?? 0) === 0;

export interface DeleteOperation {
  readonly type: 'del';
  readonly family: number;
  readonly key: Uint8Array;
}

/** A precondition of a write: the row has this value, or is absent if `value` is undefined. */
export interface Condition {
  readonly family: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  /** If set, the row must exist with this version instead, and `value` is undefined. */
  readonly version?: number | undefined;
}

/** One key, or the range from `start` up to but excluding `end`. An undefined bound is open. */
export type KeyOrRange = { readonly key: Uint8Array } | UserRange;

/**
 * An entry of a transaction's read set. It holds if no row in it has been written since the read, and a row that was
 * found has not expired.
 */
export interface Unchanged {
  readonly family: number;
  readonly rows: KeyOrRange;
  /** The version of the snapshot at which the rows were read. */
  readonly since: number;
  /**
   * The expiry time of the row that was found, in milliseconds since 1970. It is 0 if the row was absent or does not
   * expire.
   */
  readonly expiresAt: number;
  /**
   * Set for a range of which only the keys were read. It is the time by which that listing has judged expiry. A put of
   * a listed key then does not count as a write, unless that put has expired by the commit.
   */
  readonly listedAtMs?: number | undefined;
}

/**
 * An atomic write within one region. A transaction that touches only one region commits with this call, in one phase.
 */
export interface WriteCall {
  readonly kind: 'write';
  readonly conditions: readonly Condition[];
  /** The read set. In `WriteResult.unmet`, its entries are numbered after the conditions. */
  readonly unchanged?: readonly Unchanged[] | undefined;
  /** Ranges that are emptied before the operations are applied. */
  readonly clears?: readonly RowRange[] | undefined;
  readonly operations: readonly RowOperation[];
  /** The startTs of the transaction, if it has read at a timestamp from PD. */
  readonly startTs?: number | undefined;
  /**
   * The reservation that the client holds (`ReserveCall`). A successful write ends it, but a prewrite does not. If a
   * write with a holder meets a lock, the leader keeps new locks off its rows for a while. A plain write names a random
   * holder just for that.
   */
  readonly holder?: number | undefined;
}

export interface WriteResult {
  readonly kind: 'write';
  /**
   * The index of the first condition that did not hold, or -1 if the write was applied. A refused write is never
   * applied later.
   */
  readonly unmet: number;
  /**
   * The stored value, if the only operation of the write is atomic and was applied. It is missing in the response to a
   * repeated request if the store has dropped it.
   */
  readonly value?: Uint8Array | undefined;
}

/** An MVCC snapshot: reads see the versions up to `version`, and `timeMs` decides which rows have expired. */
export interface ReadSnapshot {
  /** 0 in a request asks for the state at the time `timeMs`. The response then names the version. */
  readonly version: number;
  readonly timeMs: number;
  /**
   * The only region in which the snapshot is valid: the region that named it, or that is asked to resolve `timeMs`. It
   * is 0 for a timestamp from PD or a wall time, which are valid in all regions.
   */
  readonly regionId: number;
}

/** The report of a follower that it was still in a term after the caller had begun (raftstore/read/witness.ts). */
export interface Witness {
  readonly term: number;
  readonly peerId: number;
}

export interface GetCall {
  readonly kind: 'get';
  readonly family: number;
  readonly keys: readonly Uint8Array[];
  /**
   * The response ends after the value that exceeds this size. The client requests the remaining keys at the same
   * snapshot.
   */
  readonly bytesMax: number;
  /** The snapshot to read. Undefined reads the latest state. */
  readonly at: ReadSnapshot | undefined;
  /** Asks for the version of each row. */
  readonly withVersions?: boolean | undefined;
  /** Marks the read of a reservation's holder within its client (`isKeepAlive`). It is not sent. */
  readonly hasGrant?: boolean;
  /** Set by a client in the process of a store that follows the region. It is taken when the request is sent. */
  readonly witness?: Witness | undefined;
}

export interface FoundValue {
  /** The commit timestamp of the row, if a get has asked for it. */
  readonly version?: number | undefined;
  readonly value: Uint8Array;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

export interface GetResult {
  readonly kind: 'get';
  /** The values of the leading keys: of all keys if they fit, and of at least one. */
  readonly values: readonly (FoundValue | undefined)[];
  readonly at: ReadSnapshot;
  /** The leader's current time, from which the client computes remaining TTLs. */
  readonly nowMs: number;
}

/**
 * Reads one page of a scan. The response to the first page names a snapshot, and all later pages read that snapshot.
 */
export interface ScanCall extends RowRange {
  readonly kind: 'scan';
  readonly isReverse: boolean;
  readonly rowsMax: number;
  /** The page ends after the row that exceeds this size. */
  readonly bytesMax: number;
  readonly isKeysOnly: boolean;
  /** The snapshot to read. Undefined reads the latest state. */
  readonly at: ReadSnapshot | undefined;
  /** See `GetCall`. */
  readonly hasGrant?: boolean;
}

export interface FoundRow extends FoundValue {
  readonly key: Uint8Array;
}

export interface ScanResult {
  readonly kind: 'scan';
  readonly rows: readonly FoundRow[];
  /** True if the requested range has no further rows. */
  readonly isEnd: boolean;
  readonly at: ReadSnapshot;
  /** The leader's current time, as in GetResult. */
  readonly nowMs: number;
}

/** Estimates the size of a range from table metadata. It goes to the leader of the region that contains `start`. */
export interface EstimateCall extends RowRange {
  readonly kind: 'estimate';
}

/** The result of `estimate`. */
export interface RangeEstimate {
  /** The approximate number of rows. */
  readonly rows: number;
  /** The size of the keys and values. */
  readonly bytes: number;
}

export interface EstimateResult extends RangeEstimate {
  readonly kind: 'estimate';
  /** The key at which the range continues in the next region, or undefined if it ends in this region. */
  readonly next: Uint8Array | undefined;
}

export type KvCall = WriteCall | GetCall | ScanCall | EstimateCall;
export type KvResult = WriteResult | GetResult | ScanResult | EstimateResult;
