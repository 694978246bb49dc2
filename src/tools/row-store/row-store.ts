/**
 * The storage interface of the data commands (get, put, del, count, scan, import, export). It hides whether the rows
 * are in a database that this process opened (db-rows.ts) or behind a client. To add a backend, implement `RowStore`
 * and open it in src/tools/row-store/open-rows.ts.
 */

import type { BatchInput, DeleteOptions, PutOptions, WriteOptions } from '../../base/arguments/types.js';
import { assert } from '../../base/assert.js';
import type { FamilyName } from '../../engine/options.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';

/** For `for await`, which takes either. */
export type RowPages = Iterable<readonly StoredRow[]> | AsyncIterable<readonly StoredRow[]>;

/** A put or delete in a batch. */
export type RowWrite = Extract<BatchInput, { readonly type: 'put' | 'del' }>;

export interface RowStore {
  /** Resolves to undefined if the key does not exist. */
  get(key: Uint8Array, options?: Pick<ReadOptions, 'columnFamily'>): Promise<StoredRow | undefined>;

  /**
   * Yields the rows of a range from one snapshot, in non-empty pages. A read error is thrown after the rows that
   * precede it. Leaving the loop early closes the scan.
   */
  scan(range: RowRange): RowPages;

  put(key: Uint8Array, value: Uint8Array, options?: Omit<PutOptions, 'version'>): Promise<void>;

  /** Deleting a key that does not exist is not an error. */
  del(key: Uint8Array, options?: Omit<DeleteOptions, 'version'>): Promise<void>;

  /** Applies all operations atomically. Concurrent calls take effect in the order in which they were made. */
  batch(operations: readonly RowWrite[], options?: WriteOptions): Promise<void>;

  /**
   * Writes operations that have no conditions. It is faster than `batch`, but not atomic: after a failure, any of them
   * may have been applied. Concurrent calls take effect in order for each key, but in any order with those of `batch`.
   * The buffers must not change until the promise settles. A store whose batches are just as fast omits the method.
   */
  readonly load?: ((operations: readonly RowWrite[]) => Promise<void>) | undefined;

  /** Deletes every key in [start, end) atomically. A store that does not support this omits the method. */
  deleteRange?(start: Uint8Array, end: Uint8Array, options?: Pick<DeleteOptions, 'columnFamily'>): Promise<void>;

  /**
   * Runs `work` with reads that all see one snapshot. A store omits the method if no other process can change what it
   * reads. Only `getMany` is sure to return expiry times.
   */
  atSnapshot?<T>(work: (rows: Omit<RowSnapshot, 'close'>) => Promise<T>): Promise<T>;

  /**
   * The maximum bytes of keys and values in one batch. If undefined, the store accepts any batch that an import builds.
   */
  readonly batchBytesMax?: number;

  /** Where an import records its progress. Without it, an interrupted import restarts at its first line. */
  readonly notes?: ImportNotes;

  /** Returns the `place` that the functions of indexes/tools/tools.ts take. */
  openPlace?(): Promise<object>;

  close(): Promise<void>;
}

/** The reads of an export. All of them see one snapshot. */
export interface RowSnapshot extends Pick<RowStore, 'get' | 'scan' | 'close'> {
  readonly notes?: Pick<ImportNotes, 'columnFamily'>;
  /** Reads rows of the default column family together, with their expiry times. A snapshot of a cluster has it. */
  getMany?(keys: readonly Uint8Array[]): Promise<(StoredRow | undefined)[]>;
}

export type FoundRow = Pick<StoredRow, 'value' | 'expiresAt'>;

/** Hidden rows that record the progress of imports. */
export interface ImportNotes {
  /** The column family of these rows. A batch can write to it together with the imported data. */
  readonly columnFamily: FamilyName;
  /** Distinguishes this import from concurrent imports into the same store. 0 if there can be none. */
  readonly run: number;
  /** Returns the values of those keys that exist. */
  read(keys: readonly string[]): Promise<Uint8Array[]>;
  /** Returns the current state of imported rows, in the order of their keys. */
  rowsOf(keys: readonly Uint8Array[], columnFamily: FamilyName): Promise<(FoundRow | undefined)[]>;
  /** Flushes the imported data, so that the next open does not have to replay it from the WAL. */
  flush(): Promise<void>;
}

/** Returns the result of `openPlace`, which the stores of a workdir and of a cluster have. */
export function placeOf(store: RowStore): Promise<object> {
  assert(store.openPlace !== undefined, 'indexes: the store cannot run the index layer');
  return store.openPlace();
}
