/** Wraps the byte-level scans and iterators to decode each row. */
import type { RowFormat } from '../encoding/row-format.js';
import type { DbIterator } from '../engine/read/db-iterator.js';
import type { Row as ByteRow } from '../engine/read/row.js';
import type { Scan } from '../engine/read/scan.js';
import type { Row } from './types.js';

type AnyRow = Row<unknown, unknown>;

/** If a row cannot be decoded, a `for` loop throws and closes the scan. `next` and `take` throw but leave it open after that row. */
export class DecodedScan implements Iterable<AnyRow>, AsyncIterable<AnyRow> {
  readonly #scan: Scan;
  readonly #format: RowFormat;
  readonly #isKeysOnly: boolean;

  constructor(scan: Scan, format: RowFormat, isKeysOnly: boolean) {
    this.#scan = scan;
    this.#format = format;
    this.#isKeysOnly = isKeysOnly;
  }

  #decode({ key: stored, value }: ByteRow): AnyRow {
    const key = this.#format.keyFrom(stored);
    return { key, value: this.#isKeysOnly ? undefined : this.#format.valueFrom(value, key) };
  }

  next(): AnyRow | undefined {
    const row = this.#scan.next();
    return row === undefined ? undefined : this.#decode(row);
  }

  take(count: number): AnyRow[] {
    return this.#scan.take(count).map((row) => this.#decode(row));
  }

  seek(key: unknown): void {
    this.#scan.seek(this.#format.keyOf(key));
  }

  *[Symbol.iterator](): Generator<AnyRow, void, void> {
    for (const row of this.#scan) yield this.#decode(row);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<AnyRow, void, void> {
    for await (const row of this.#scan) yield this.#decode(row);
  }

  close(): void {
    this.#scan.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export class DecodedIterator {
  readonly #iterator: DbIterator;
  readonly #format: RowFormat;

  constructor(iterator: DbIterator, format: RowFormat) {
    this.#iterator = iterator;
    this.#format = format;
  }

  get valid(): boolean {
    return this.#iterator.valid;
  }

  get key(): unknown {
    return this.#format.keyFrom(this.#iterator.key);
  }

  get value(): unknown {
    return this.#format.valueFrom(this.#iterator.value, this.key);
  }

  get valueBytes(): number {
    return this.#iterator.valueBytes;
  }

  get expiresAt(): number {
    return this.#iterator.expiresAt;
  }

  first(): boolean {
    return this.#iterator.first();
  }

  last(): boolean {
    return this.#iterator.last();
  }

  seek(key: unknown): boolean {
    return this.#iterator.seek(this.#format.keyOf(key));
  }

  seekForPrev(key: unknown): boolean {
    return this.#iterator.seekForPrev(this.#format.keyOf(key));
  }

  next(): boolean {
    return this.#iterator.next();
  }

  prev(): boolean {
    return this.#iterator.prev();
  }

  close(): void {
    this.#iterator.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
