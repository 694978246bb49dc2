/** Wraps the byte-level scans and iterators to decode each row. */
import type { RowFormat } from '../encoding/row-format.js';
import { decodeUserKey } from '../engine/key.js';
import type { DbIterator } from '../engine/read/db-iterator.js';
import type { Row as ByteRow, RowBytes, RowMaker } from '../engine/read/row.js';
import type { Scan, ScanIterator } from '../engine/read/scan.js';
import type { Row } from './types.js';

type AnyRow = Row<unknown, unknown>;

/** Decodes rows straight from the bytes of a scan's cursor. */
class InPlaceRows implements RowMaker<AnyRow> {
  readonly #format: RowFormat;
  readonly #isKeysOnly: boolean;
  /** The stored key of the current row, without the engine's escapes. */
  #key: Uint8Array = new Uint8Array(64);

  constructor(format: RowFormat, isKeysOnly: boolean) {
    this.#format = format;
    this.#isKeysOnly = isKeysOnly;
  }

  rowOf(bytes: RowBytes, value: Uint8Array | undefined): AnyRow {
    const format = this.#format;
    const { keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = bytes;
    if (keyLength > this.#key.length) this.#key = new Uint8Array(2 * keyLength);
    const length = decodeUserKey(keyBytes, keyStart, keyLength, this.#key, 0);
    const key = format.keyFromPart(this.#key, length);
    if (this.#isKeysOnly) return { key, value: undefined };
    if (value !== undefined) return { key, value: format.valueFrom(value, key) };
    return { key, value: format.valueFromPart(valueBytes, valueStart, valueLength, key) };
  }
}

/** If a row cannot be decoded, a `for` loop throws and closes the scan. `next` and `take` throw but leave it open after that row. */
export class DecodedScan implements Iterable<AnyRow>, AsyncIterable<AnyRow> {
  readonly #scan: Scan;
  readonly #format: RowFormat;
  /** True if the scan itself returns decoded rows. */
  readonly #isInPlace: boolean;

  constructor(scan: Scan, format: RowFormat, isKeysOnly: boolean) {
    this.#scan = scan;
    this.#format = format;
    // A custom key decoder could read from the database, and so overwrite the borrowed value of its own row.
    this.#isInPlace = isKeysOnly || (format.decodesInPlace && !format.hasCustomKeys);
    if (this.#isInPlace) scan.decodeWith(new InPlaceRows(format, isKeysOnly));
    // A decoded value may refer to the bytes that its decoder was given.
    else if (!format.hasByteValues) scan.stopReusing();
  }

  #decode(row: ByteRow): AnyRow {
    if (this.#isInPlace) return row;
    const key = this.#format.keyFrom(row.key);
    return { key, value: this.#format.valueFrom(row.value, key) };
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

  [Symbol.iterator](): ScanIterator<AnyRow> {
    return this.#isInPlace ? this.#scan[Symbol.iterator]() : this.#decodeEach();
  }

  *#decodeEach(): Generator<AnyRow, void, void> {
    for (const row of this.#scan) yield this.#decode(row);
  }

  [Symbol.asyncIterator](): AsyncIterator<AnyRow, void, void> {
    return this.#isInPlace ? this.#scan[Symbol.asyncIterator]() : this.#decodeEachAsync();
  }

  async *#decodeEachAsync(): AsyncGenerator<AnyRow, void, void> {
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
