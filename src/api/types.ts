/**
 * The types of rows in a program's own terms: keys `K` and values `V`, and other ones for a call that names encodings. Without
 * parameters they are the types of bytes.
 */
import type { Given } from '../encoding/encoding.js';
import type { Range } from '../encoding/types.js';
import type { DbIterator as ByteIterator } from '../engine/read/db-iterator.js';
import type {
  DeleteOptions as ByteDeleteOptions,
  DeleteRangeOptions,
  PutOptions as BytePutOptions,
  ScanOptions as ByteScanOptions,
} from '../engine/requests.js';
import type { TxnPutOptions } from '../engine/txn/transaction.js';
import type { Scan as ByteScan, ScanIterator } from '../engine/read/scan.js';
import type { KeyVersion as ByteVersion } from '../engine/txn/versions.js';

export interface Row<K = Uint8Array, V = Uint8Array> {
  readonly key: K;
  /** Of a keys-only scan: no bytes, or undefined where values have an encoding. */
  readonly value: V;
}

type Plain<O> = Omit<O, keyof Range | 'ifValue'>;
export type ScanOptions<K = Uint8Array> = Plain<ByteScanOptions> & Range<K>;
export type IteratorOptions<K> = Omit<ScanOptions<K>, 'limit' | 'reverse' | 'keysOnly' | 'reuse'>;
export type PutOptions<V = Uint8Array> = Plain<BytePutOptions> & {
  readonly ifValue?: Given<V> | undefined;
};
export type DeleteOptions<V = Uint8Array> = Plain<ByteDeleteOptions> & {
  readonly ifValue?: Given<V> | undefined;
};

/** Rows of a range as of one moment. */
export interface Scan<K = Uint8Array, V = Uint8Array>
  extends Iterable<Row<K, V>>, AsyncIterable<Row<K, V>>, Pick<ByteScan, 'close'> {
  /** The next row, or undefined at the end (the scan is closed then). */
  next(): Row<K, V> | undefined;
  /** Up to `count` rows at once, fewer at the end only. */
  take(count: number): Row<K, V>[];
  /** Goes on at the first row at or behind a key, in the direction of the scan and within its range. docs/reference/api.md */
  seek(key: Given<K>): void;
  [Symbol.iterator](): ScanIterator<Row<K, V>>;
  [Symbol.dispose](): void;
}

/** It stands on a row, and moves. */
export interface DbIterator<K = Uint8Array, V = Uint8Array> extends Omit<
  ByteIterator,
  'key' | 'value' | 'seek' | 'seekForPrev'
> {
  readonly key: K;
  readonly value: V;
  /** To the first row with a key >= `key`. */
  seek(key: Given<K>): boolean;
  /** To the last row with a key <= `key`. */
  seekForPrev(key: Given<K>): boolean;
}

export type KeyVersion<V = Uint8Array> = Omit<ByteVersion, 'value'> & {
  readonly value: V | undefined;
};

export type { DeleteRangeOptions, TxnPutOptions };

/** What has rows in a database: a collection, or the database itself when it was opened with encodings. */
export interface Place<K, V> {
  /** For types alone: it is not there. */
  readonly rowTypes?: readonly [K, V];
}
