/** Wraps the byte-level scans and iterators to decode each row. */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { addIteratorHelpers } from '../../base/rows/scan-helpers.js';
import { KeyMemory } from '../../engine/iterators/key-memory.js';
import { decodeUserKey } from '../../engine/key.js';
import type { DbIterator } from '../../engine/read/db-iterator.js';
import type { RowBytes, RowMaker, ValueCopier } from '../../engine/read/row.js';
import type { Scan, ScanIterator } from '../../engine/read/scan.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { Row } from '../types/rows.js';

type AnyRow = Row<unknown, unknown>;

/** Decodes rows straight from the bytes of a scan's cursor. */
class DecodedRows implements RowMaker<AnyRow> {
  readonly #format: RowFormat;
  readonly #isKeysOnly: boolean;
  readonly #values: ValueCopier | undefined;
  /** The stored key of the current row, without the engine's escapes. */
  #key: Uint8Array = new KeyMemory().bytes;

  /** Without `values`, each value is decoded in place. */
  constructor(format: RowFormat, isKeysOnly: boolean, values?: ValueCopier) {
    this.#format = format;
    this.#isKeysOnly = isKeysOnly;
    this.#values = values;
  }

  rowOf(bytes: RowBytes, separate: Uint8Array | undefined): AnyRow {
    const format = this.#format;
    const { keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = bytes;
    // The copy comes first, because a custom key decoder may move or close the cursor.
    const value = separate ?? this.#values?.copyValue(bytes);
    if (keyLength > this.#key.length) this.#key = new Uint8Array(2 * keyLength);
    const length = decodeUserKey(keyBytes, keyStart, keyLength, this.#key, 0);
    const key = format.keyFromPart(this.#key, length);
    // A shared handle without encodings returns what the byte-level database does.
    if (this.#isKeysOnly) return { key, value: format.isPlain ? EMPTY_BYTES : undefined };
    if (value !== undefined) return { key, value: format.valueFrom(value, key) };
    return { key, value: format.valueFromPart(valueBytes, valueStart, valueLength, key) };
  }
}

/** Makes a scan return decoded rows, whatever its type says. `wrap` may keep rows from being decoded. */
export function decodeRowsOf(
  scan: Scan,
  format: RowFormat,
  isKeysOnly: boolean,
  wrap = (maker: RowMaker<object>): RowMaker<object> => maker,
): void {
  // A custom key decoder could read from the database, and so overwrite the borrowed value of its own row.
  if (isKeysOnly || (format.decodesInPlace && !format.hasCustomKeys)) {
    scan.decodeWith(wrap(new DecodedRows(format, isKeysOnly)));
  } else {
    // A decoded value may refer to the bytes that its decoder was given, so only byte values can be reused.
    scan.decodeCopiesWith((values) => wrap(new DecodedRows(format, false, values)), format.hasByteValues);
  }
}

/**
 * If a row cannot be decoded, a `for` loop throws and closes the scan. `next` and `take` throw but leave it open after
 * that row.
 */
export class DecodedScan implements Iterable<AnyRow>, AsyncIterable<AnyRow> {
  /** It returns decoded rows, whatever its type says. */
  readonly #scan: Scan;
  readonly #format: RowFormat;

  static {
    addIteratorHelpers(this);
  }

  constructor(scan: Scan, format: RowFormat, isKeysOnly: boolean) {
    this.#scan = scan;
    this.#format = format;
    decodeRowsOf(scan, format, isKeysOnly);
  }

  next(): AnyRow | undefined {
    return this.#scan.next();
  }

  take(count: number): AnyRow[] {
    return this.#scan.take(count);
  }

  seek(key: unknown): void {
    this.#scan.seek(this.#format.keyOf(key));
  }

  [Symbol.iterator](): ScanIterator<AnyRow> {
    return this.#scan[Symbol.iterator]();
  }

  [Symbol.asyncIterator](): AsyncIterator<AnyRow, void, void> {
    return this.#scan[Symbol.asyncIterator]();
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
