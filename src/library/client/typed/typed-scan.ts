/** A scan that decodes the rows of a cluster scan or a transaction scan. */

import type { Given } from '../../encoding/encoding.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { Page } from '../../queries/page-types.js';
import type { ClusterScan, Row } from '../cluster-scan.js';

export type ByteScan = Pick<ClusterScan, 'next' | 'take' | 'seek' | 'close'> & AsyncIterable<Row>;

/**
 * A row of a `TypedScan` or a `ClusterPage`. Its `expiresAt` is not enumerable, so the row is printed, serialized and
 * compared like that of an embedded database.
 */
export interface TypedRow<K, V> extends Pick<Row, 'expiresAt'> {
  /** The decoded key. */
  readonly key: K;
  /** The decoded value, which is undefined in a keys-only scan. */
  readonly value: V;
}

/** The result of `page` on a cluster. */
export interface ClusterPage<K = Uint8Array, V = Uint8Array> extends Page<K, V> {
  /** The rows in scan order. Only the last page has fewer than `limit`. */
  readonly rows: TypedRow<K, V>[];
}

/** Decodes a row of a byte-level scan. @throws NokvError NOKV_ENCODING */
export function decodeRow<K, V>(row: Row, format: RowFormat, isKeysOnly: boolean): Page<K, V>['rows'][number] {
  const key = format.keyFrom(row.key) as K;
  return { key, value: (isKeysOnly ? undefined : format.valueFrom(row.value, key)) as V };
}

/** Like `decodeRow`, but adds the expiry time. */
export function decodeTypedRow<K, V>(row: Row, format: RowFormat, isKeysOnly: boolean): TypedRow<K, V> {
  const decoded = decodeRow<K, V>(row, format, isKeysOnly);
  return Object.defineProperty(decoded, 'expiresAt', { value: row.expiresAt }) as TypedRow<K, V>;
}

// This is an interface, so that a wrapper of a client may return a scan of bytes where a `TypedScan` of bytes is
// expected.
/** An open scan with decoded rows. Iterate over it with `for await`, or call `next` or `take` and then `close`. */
export interface TypedScan<K, V> extends AsyncIterable<TypedRow<K, V>> {
  /** Returns the next row, or undefined at the end. */
  next(): Promise<TypedRow<K, V> | undefined>;
  /** Returns the next `count` rows, or fewer if the scan ends. */
  take(count: number): Promise<TypedRow<K, V>[]>;
  /** Continues at the first row at or after `key` in scan direction. See `ClusterScan.seek`. */
  seek(key: Given<K>): void;
  /** Ends the scan. It may be called repeatedly. */
  close(): void;
  [Symbol.asyncIterator](): AsyncIterator<TypedRow<K, V>, void, void>;
  [Symbol.dispose](): void;
}

export class DecodingScan<K, V> implements TypedScan<K, V> {
  readonly #scan: ByteScan;
  readonly #format: RowFormat;
  readonly #decode: (row: Row) => TypedRow<K, V>;

  constructor(scan: ByteScan, format: RowFormat, isKeysOnly: boolean) {
    this.#scan = scan;
    this.#format = format;
    this.#decode = (row) => decodeTypedRow(row, format, isKeysOnly);
  }

  async next(): Promise<TypedRow<K, V> | undefined> {
    const row = await this.#scan.next();
    return row && this.#decode(row);
  }

  async take(count: number): Promise<TypedRow<K, V>[]> {
    return (await this.#scan.take(count)).map(this.#decode);
  }

  seek(key: Given<K>): void {
    this.#scan.seek(this.#format.keyOf(key));
  }

  async *[Symbol.asyncIterator](): AsyncIterator<TypedRow<K, V>, void, void> {
    for await (const row of this.#scan) yield this.#decode(row);
  }

  close(): void {
    this.#scan.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
