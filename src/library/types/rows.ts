/**
 * The rows, scans and options of the embedded database, generic in the key type `K` and the value type `V`. Both
 * default to bytes. This file has only types.
 */

import type {
  DeleteOptions as ByteDeleteOptions,
  DeleteRangeOptions,
  PutOptions as BytePutOptions,
} from '../../base/arguments/types.js';
import type { IteratorHelpers } from '../../base/rows/scan-helpers.js';
import type { ScanIterator } from '../../engine/read/scan.js';
import type { ScanOptions as ByteScanOptions } from '../../engine/requests.js';
import type { KeyVersion as ByteVersion } from '../../engine/txn/versions.js';
import type { Given } from '../encoding/encoding.js';
import type { Range } from '../encoding/types.js';
import type { Paged } from '../queries/page-types.js';

/**
 * A row of a scan.
 * @cluster The `Row` of `nokv/client` is a `TypedRow` of bytes.
 */
export interface Row<K = Uint8Array, V = Uint8Array> {
  /** The key of the row. */
  readonly key: K;
  /** The value of the row. In a scan with `keysOnly`, it is empty, or undefined if values have an encoding. */
  readonly value: V;
}

type Plain<O> = Omit<O, keyof Range | 'ifValue'>;
/**
 * The range and the options of `scan`.
 * @interface
 */
export type ScanOptions<K = Uint8Array> = Plain<ByteScanOptions> & Range<K>;
/**
 * The range and the options of `page`.
 * @interface
 */
export type PageOptions<K = Uint8Array> = Paged<ScanOptions<K>>;
/**
 * A key range in a column family. All given bounds apply together. Without bounds, the range covers all keys.
 * @interface
 */
export type KeyRange<K = Uint8Array> = Range<K> & Pick<ScanOptions, 'columnFamily'>;
/**
 * A key range with an optional snapshot or version to read at.
 * @interface
 */
export type CountRange<K = Uint8Array> = KeyRange<K> & Pick<ScanOptions, 'snapshot' | 'version'>;
export type IteratorOptions<K> = Omit<ScanOptions<K>, 'limit' | 'reverse' | 'keysOnly' | 'reuse'>;
/**
 * The options of `put`.
 * @interface
 */
export type PutOptions<V = Uint8Array> = Plain<BytePutOptions> & {
  /**
   * Writes only if the key has this value. An explicit `undefined` requires an absent key, so the result of `get` can
   * be passed as it is.
   */
  readonly ifValue?: Given<V> | undefined;
};
/**
 * The options of `del`.
 * @interface
 */
export type DeleteOptions<V = Uint8Array> = Plain<ByteDeleteOptions> & {
  /**
   * Writes only if the key has this value. An explicit `undefined` requires an absent key, so the result of `get` can
   * be passed as it is.
   */
  readonly ifValue?: Given<V> | undefined;
};

/**
 * The options of `clear`.
 * @interface
 */
export type ClearOptions = Omit<DeleteRangeOptions, 'columnFamily'>;

/** The options of `count`. */
export interface CountOptions {
  /** Aborts the count. The promise then rejects soon with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The rows of a range, read from one snapshot. Iterate with `for...of` or `for await`, or call `next` or `take` and
 * then `close`. The helpers of iterators, such as `map` and `toArray`, work on the scan itself.
 * @cluster Only `for await` iterates, the only helper is `toArray`, and each row has the `expiresAt` of a `TypedRow`.
 */
export interface Scan<K = Uint8Array, V = Uint8Array>
  extends Iterable<Row<K, V>>, AsyncIterable<Row<K, V>>, IteratorHelpers<Row<K, V>> {
  /** Returns the next row. At the end, closes the scan and returns undefined. */
  next(): Row<K, V> | undefined;
  /** Returns the next `count` rows, or fewer if the scan ends. The caller owns them, even with `reuse`. */
  take(count: number): Row<K, V>[];
  /**
   * Continues at the first row at or after `key`, in the direction of the scan and within its range. It can also move
   * back, but a scan that has ended stays closed.
   */
  seek(key: Given<K>): void;
  /** Ends the scan, and releases the memtables and tables that it pins. It may be called repeatedly. */
  close(): void;
  /** Makes the scan usable in `for...of`. Leaving the loop closes the scan. */
  [Symbol.iterator](): ScanIterator<Row<K, V>>;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/**
 * A cursor that moves in both directions. `Db.iterator` returns it. Each move returns whether the cursor is now on a
 * row, and the properties of the row require that it is.
 */
export interface DbIterator<K = Uint8Array, V = Uint8Array> {
  /** True if the iterator is positioned on a row. */
  readonly valid: boolean;
  /** The key of the current row. */
  readonly key: K;
  /** The value of the current row. */
  readonly value: V;
  /** The length of the current value, found without reading the value. Requires `valid`. */
  readonly valueBytes: number;
  /** The expiry time of the current row in wall-clock milliseconds, or 0 if it never expires. Requires `valid`. */
  readonly expiresAt: number;
  /** Moves to the first row and returns `valid`. */
  first(): boolean;
  /** Moves to the last row and returns `valid`. */
  last(): boolean;
  /** Moves to the first row whose key is at or after `key`. */
  seek(key: Given<K>): boolean;
  /** Moves to the last row whose key is at or before `key`. */
  seekForPrev(key: Given<K>): boolean;
  /** Moves to the next row. Returns false at the end, or if the iterator was invalid. */
  next(): boolean;
  /** Moves to the previous row. Returns false at the start, or if the iterator was invalid. */
  prev(): boolean;
  /** Releases the memtables and tables that the iterator pins. Idempotent. */
  close(): void;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/**
 * One stored version of a key, as `Db.versions` yields it.
 * @interface
 */
export type KeyVersion<V = Uint8Array> = Omit<ByteVersion, 'value'> & {
  /** The value, or undefined for a delete. */
  readonly value: V | undefined;
};
