/** A scan of a cluster, or of a transaction in it, over rows that have encodings. */
import type { RowFormat } from '../../encoding/row-format.js';
import type { ClusterScan, Row } from '../cluster-scan.js';

export type ByteScan = Pick<ClusterScan, 'next' | 'take' | 'close'> & AsyncIterable<Row>;

export interface TypedRow<K, V> extends Pick<Row, 'expiresAt'> {
  readonly key: K;
  /** Undefined in a keys-only scan. */
  readonly value: V;
}

export class TypedScan<K, V> implements AsyncIterable<TypedRow<K, V>> {
  readonly #scan: ByteScan;
  readonly #decode: (row: Row) => TypedRow<K, V>;

  constructor(scan: ByteScan, format: RowFormat, isKeysOnly: boolean) {
    this.#scan = scan;
    this.#decode = (row) => {
      const key = format.keyFrom(row.key) as K;
      return {
        ...row,
        key,
        value: (isKeysOnly ? undefined : format.valueFrom(row.value, key)) as V,
      };
    };
  }

  /** The next row, or undefined at the end. */
  async next(): Promise<TypedRow<K, V> | undefined> {
    const row = await this.#scan.next();
    return row && this.#decode(row);
  }

  /** Up to `count` rows, fewer at the end only. */
  async take(count: number): Promise<TypedRow<K, V>[]> {
    return (await this.#scan.take(count)).map(this.#decode);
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
