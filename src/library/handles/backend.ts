/** What the views need of the byte-level database, client or transaction below them, which validates all options. */

import type { StrayWrites } from '../../base/arguments/stray-writes.js';
import type { BatchInput, Key, RowEntry, Value } from '../../base/arguments/types.js';
import type { Awaitable } from '../../base/awaitable.js';
import type { Watch } from '../../base/rows/change.js';
import type { RunningModifies } from '../../engine/concurrency/modify-in-transaction.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { PagePlan } from '../queries/page-plan.js';
import type { RowSource } from '../queries/row-source.js';

/**
 * The members of a public type, without their signatures. A view cannot implement the generic overloads themselves,
 * because it knows no types of keys and values, but the compiler can check that it lacks no call.
 */
export type MembersOf<T> = { readonly [name in keyof T]: unknown };

export type Found = Uint8Array | undefined;

/**
 * The differences between the reads of an embedded database and those of a cluster. `S` is the type of a byte-level
 * scan.
 */
export interface Backend<S = unknown> {
  /** True if all reads except `scan` return promises, and therefore reject instead of throwing. */
  readonly isAsync: boolean;
  /** Returns a scan that decodes the rows of `scan`. */
  decodeScan(scan: S, format: RowFormat, isKeysOnly: boolean): unknown;
  /** Reads and decodes one page, and closes `scan`. */
  readPage(scan: S, format: RowFormat, plan: PagePlan): unknown;
  /** Returns the decoded rows of `scan`, of which the caller examines at most `maxRead`. */
  listRows(scan: S, format: RowFormat, plan: PagePlan, maxRead: number): RowSource;
}

/** The reads that the readers in other threads have too. */
export interface ByteReads {
  get(key: Key, options?: object): Awaitable<Found>;
  getMany(keys: readonly Key[], options?: object): Awaitable<Found[]>;
  has(key: Key, options?: object): Awaitable<boolean>;
  scan(options?: object): unknown;
}

/** The further reads of a backend that is not asynchronous. */
export interface LocalReads extends ByteReads {
  /** Like `get`, but the result is valid only until the next read. */
  borrow(
    key: Key,
    options?: object,
  ): { readonly bytes: Uint8Array; readonly start: number; readonly length: number } | undefined;
  getAsync(key: Key, options?: object): Promise<Found>;
  getManyAsync(keys: readonly Key[], options?: object): Promise<Found[]>;
}

/** The writes that handles and transactions share. A transaction's writes do not return promises. */
export interface ByteWrites {
  put(key: Key, value: Value, options?: object): unknown;
  add(key: Key, operand: number, options?: object): unknown;
  min(key: Key, operand: number, options?: object): unknown;
  max(key: Key, operand: number, options?: object): unknown;
  del(key: Key, options?: object): unknown;
  deleteRange(start: Key, end: Key, options?: object): unknown;
}

export interface ByteRows extends ByteReads, ByteWrites {
  readonly strayWrites: StrayWrites;
  getEntry(key: Key, options?: object): Awaitable<RowEntry | undefined>;
}

export interface ByteTransaction extends ByteRows {
  readonly isOpen: boolean;
  /** @internal */
  modifies: RunningModifies | undefined;
  /** Returns a token for the last buffered write of a key, or undefined if there is none. @internal */
  ownWrite(key: Key): unknown;
  clear(range: object, options?: object): void;
  savepoint(): object;
  rollbackTo(savepoint: object): void;
  onCommit(callback: () => void): void;
  onRollback(callback: (reason: { readonly error?: unknown }) => void): void;
  commit(options?: object): Promise<void>;
  rollback(): void;
  [Symbol.dispose](): void;
}

/** A database or a client, whose transactions have the type `X`. */
export interface ByteHandle<X> extends ByteRows {
  batch(operations: readonly BatchInput[], options?: object): Promise<void>;
  watch(options?: object): Watch;
  snapshot(): unknown;
  begin(options?: object): X;
  transaction(fn: (transaction: X) => unknown, options?: object): Promise<unknown>;
  update(fn: (transaction: X) => unknown, options?: object): Promise<unknown>;
  view(fn: (transaction: X) => unknown, options?: object): unknown;
}
