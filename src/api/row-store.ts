/**
 * Rows as the commands of rows (get, put, del, count, scan, import, export) see them, wherever they are kept: in a database that this
 * process has opened (db-rows.ts), or behind a client. Who brings another place implements `RowStore`, and src/tools/open-rows.ts
 * opens it.
 */
import type { Row } from '../engine/iterators/row-batch.js';
import type { FamilyName } from '../engine/options.js';
import type {
  BatchInput,
  DeleteOptions,
  PutOptions,
  ReadOptions,
  ScanOptions,
  WriteOptions,
} from '../engine/requests.js';

/** A row, owned by the receiver. */
export interface StoredRow extends Row {
  /** Wall milliseconds at which it is gone; 0: never. */
  readonly expiresAt: number;
}

/** Which rows of one column family, in which order, and how many. */
export type RowRange = Omit<ScanOptions, 'snapshot' | 'version'>;

/** For `for await`, which takes either. */
export type RowPages = Iterable<readonly StoredRow[]> | AsyncIterable<readonly StoredRow[]>;

/** Of a batch: a put or a delete. */
export type RowWrite = Exclude<BatchInput, { readonly type: 'deleteRange' }>;

export interface RowStore {
  /** undefined when the key is not there. */
  get(key: Uint8Array, options?: Pick<ReadOptions, 'columnFamily'>): Promise<StoredRow | undefined>;

  /**
   * The rows of a range as of one moment, in pages that are not empty. What cannot be read is thrown behind the rows before it.
   * Returning early ends it.
   */
  scan(range: RowRange): RowPages;

  /** All later reads are of one moment. Absent: writes of others do not show anyway. */
  holdMoment?(): void;

  put(key: Uint8Array, value: Uint8Array, options?: Omit<PutOptions, 'version'>): Promise<void>;

  /** Fine when the key is not there. */
  del(key: Uint8Array, options?: Omit<DeleteOptions, 'version'>): Promise<void>;

  /** Writes all operations or none. Several calls may be under way at a time, and take effect in their order. */
  batch(operations: readonly RowWrite[], options?: WriteOptions): Promise<void>;

  /** Deletes every key in [start, end) at one moment. Absent: the store cannot. */
  deleteRange?(
    start: Uint8Array,
    end: Uint8Array,
    options?: Pick<DeleteOptions, 'columnFamily'>,
  ): Promise<void>;

  /** Keys and values of one batch, bytes: more is refused. Absent: as much as an import ever has. */
  readonly batchBytesMax?: number;

  /** Where an import notes how far it came. Without it an import that was cut begins at its first line again. */
  readonly notes?: ImportNotes;

  close(): Promise<void>;
}

/** Rows that no user sees. */
export interface ImportNotes {
  /** Where they are: batches can write there, too. */
  readonly columnFamily: FamilyName;
  /** Tells this import from others that write to the same store meanwhile; 0: there can be none. */
  readonly run: number;
  /** What is noted under the keys that are there. */
  read(keys: readonly string[]): Promise<Uint8Array[]>;
  /** Takes what was written out of the log, so that the next open need not. */
  flush(): Promise<void>;
}
