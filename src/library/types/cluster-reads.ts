/** The public types of the rows, scans, watches and snapshots of a cluster. This file has only types. */

import type { Watch } from '../../base/rows/change.js';
import type { Given } from '../encoding/encoding.js';
import type { Page } from '../queries/page-types.js';
import type { DatabaseSnapshot } from './database-reads.js';

export type { RangeEstimate } from '../../engine/estimate/range-estimate.js';

/**
 * A row of a scan or a page on a cluster. If the rows have an encoding, `expiresAt` is not enumerable, so the row is
 * printed, serialized and compared like that of an embedded database.
 */
export interface TypedRow<K, V> {
  /** The key of the row. */
  readonly key: K;
  /** The value of the row. In a scan with `keysOnly`, it is empty, or undefined if values have an encoding. */
  readonly value: V;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

/** The result of `page` on a cluster. */
export interface ClusterPage<K = Uint8Array, V = Uint8Array> extends Page<K, V> {
  /** The rows in scan order. Only the last page has fewer than `limit`. */
  readonly rows: TypedRow<K, V>[];
}

/** An open scan of a cluster. Iterate over it with `for await`, or call `next` or `take` and then `close`. */
export interface TypedScan<K, V> extends AsyncIterable<TypedRow<K, V>> {
  /** Returns the next row, or undefined at the end. */
  next(): Promise<TypedRow<K, V> | undefined>;
  /** Returns the next `count` rows, or fewer if the scan ends. */
  take(count: number): Promise<TypedRow<K, V>[]>;
  /** Returns all remaining rows, and closes the scan. */
  toArray(): Promise<TypedRow<K, V>[]>;
  /**
   * Continues at the first row at or after `key`, in the direction of the scan and within its range. It can also move
   * back, but a scan that has ended stays closed.
   */
  seek(key: Given<K>): void;
  /** Ends the scan and drops its buffered rows. It may be called repeatedly. */
  close(): void;
  /** Makes the scan usable in `for await`. Leaving the loop ends the scan. */
  [Symbol.asyncIterator](): AsyncIterator<TypedRow<K, V>, void, void>;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** The scan of a client without encodings. */
export interface ClusterScan extends TypedScan<Uint8Array, Uint8Array> {
  /**
   * Returns up to `countMax` rows of the current page, and fetches a page if none is left. The result is empty only at
   * the end.
   * @throws the errors of `Db.get`
   */
  page(countMax?: number): Promise<TypedRow<Uint8Array, Uint8Array>[]>;
}

/** The scan of a `ClusterTransaction`. It includes the transaction's own writes. */
export type TransactionScan = TypedScan<Uint8Array, Uint8Array>;

/** The watch of a client without encodings. */
export interface ClusterWatch extends Watch {
  /** Ends the watch at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * A consistent state of all keys of a cluster. Pass it as the `snapshot` option of a read. Close it, because the stores
 * keep all later versions while it is open.
 */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type -- Compiler messages show an interface by its name.
export interface ClusterSnapshot extends DatabaseSnapshot {}
