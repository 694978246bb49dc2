/** A scan that decodes the rows of a cluster scan or a transaction scan. */

import { arrayOf } from '../../../base/rows/scan-helpers.js';
import type { Given } from '../../encoding/encoding.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { Page } from '../../queries/page-types.js';
import type { TypedRow, TypedScan } from '../../types/cluster-reads.js';
import type { ClusterScan, Row } from '../cluster-scan.js';

export type ByteScan = Pick<ClusterScan, 'next' | 'take' | 'seek' | 'close'> & AsyncIterable<Row>;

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

  toArray(): Promise<TypedRow<K, V>[]> {
    return arrayOf(this);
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
