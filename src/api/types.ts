/** The public row types, generic in the key type `K` and the value type `V`. Both default to bytes. */
import type { Given } from '../encoding/encoding.js';
import type { Place, Range } from '../encoding/types.js';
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
  /** In a keys-only scan, this is empty, or undefined if values have an encoding. */
  readonly value: V;
}

type Plain<O> = Omit<O, keyof Range | 'ifValue'>;
export type ScanOptions<K = Uint8Array> = Plain<ByteScanOptions> & Range<K>;
/** A key range in a column family. All given bounds apply together. Without bounds, the range covers all keys. */
export type KeyRange<K = Uint8Array> = Range<K> & Pick<ScanOptions, 'columnFamily'>;
/** A key range with an optional snapshot or version to read at. */
export type CountRange<K = Uint8Array> = KeyRange<K> & Pick<ScanOptions, 'snapshot' | 'version'>;
export type IteratorOptions<K> = Omit<ScanOptions<K>, 'limit' | 'reverse' | 'keysOnly' | 'reuse'>;
export type PutOptions<V = Uint8Array> = Plain<BytePutOptions> & {
  readonly ifValue?: Given<V> | undefined;
};
export type DeleteOptions<V = Uint8Array> = Plain<ByteDeleteOptions> & {
  readonly ifValue?: Given<V> | undefined;
};

/** The rows of a range, read from a consistent snapshot. */
export interface Scan<K = Uint8Array, V = Uint8Array>
  extends Iterable<Row<K, V>>, AsyncIterable<Row<K, V>>, Pick<ByteScan, 'close'> {
  /** Returns the next row. At the end, closes the scan and returns undefined. */
  next(): Row<K, V> | undefined;
  /** Returns the next `count` rows, or fewer if the scan ends. */
  take(count: number): Row<K, V>[];
  /** Continues at the first row at or after `key` in scan direction, within the scan's range. See docs/reference/api.md. */
  seek(key: Given<K>): void;
  [Symbol.iterator](): ScanIterator<Row<K, V>>;
  [Symbol.dispose](): void;
}

/** A bidirectional iterator. `key` and `value` are those of the current row. */
export interface DbIterator<K = Uint8Array, V = Uint8Array> extends Omit<
  ByteIterator,
  'key' | 'value' | 'seek' | 'seekForPrev'
> {
  readonly key: K;
  readonly value: V;
  /** Moves to the first row with a key >= `key`. */
  seek(key: Given<K>): boolean;
  /** Moves to the last row with a key <= `key`. */
  seekForPrev(key: Given<K>): boolean;
}

export type KeyVersion<V = Uint8Array> = Omit<ByteVersion, 'value'> & {
  readonly value: V | undefined;
};

export type { DeleteRangeOptions, Place, TxnPutOptions };
