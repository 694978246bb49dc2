/**
 * A seekable iterator over a snapshot of a range. For a simple pass over a range, use a scan (scan.ts).
 *
 * A new iterator is invalid until `first`, `last`, `seek` or `seekForPrev` is called. A seek before the near bound is
 * clamped to it. Past the far bound the iterator is invalid, and `next` and `prev` do not make it valid again. A move
 * that throws (CorruptionError, IoError) leaves the iterator invalid, so `next` and `prev` never skip unreadable data,
 * but a new seek works.
 */

import { ClosedError, rangeError } from '../../base/errors.js';
import type { ForeignRows } from '../../base/rows/foreign-keys.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { ValueMemory } from '../iterators/value-memory.js';
import { encodeKey, keySuccessor } from '../key.js';
import type { Hold } from '../read-state/read-view.js';
import { pointerRawLength } from '../value-pointer.js';
import { VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import type { ValueLogReader } from '../vlog/reader.js';
import { userKey, valueOf } from './row.js';
import { skipForeign } from './skip-foreign.js';

export class DbIterator {
  readonly #cursor: EntryCursor;
  readonly #family: number;
  readonly #valueLog: ValueLogReader;
  readonly #memory: ValueMemory;
  readonly #hold: Hold;
  /** False before the first seek and during a move, so that a move that throws leaves the iterator invalid. */
  #isPositioned = false;
  #foreign: ForeignRows | undefined = undefined;

  /**
   * Created by `Db.iterator()` and `Transaction.iterator()`. `cursor` yields one entry per key, and `hold` pins its
   * sources.
   */
  constructor(cursor: EntryCursor, family: number, valueLog: ValueLogReader, memory: ValueMemory, hold: Hold) {
    this.#cursor = cursor;
    this.#family = family;
    this.#valueLog = valueLog;
    this.#memory = memory;
    this.#hold = hold;
  }

  /** Makes the iterator skip the rows of collections and locks. Requires that it has not moved. @internal */
  hideForeign(foreign: ForeignRows): void {
    this.#foreign = foreign;
  }

  /** True if the iterator is positioned on a row. */
  get valid(): boolean {
    return this.#isPositioned && !this.#hold.isReleased && this.#cursor.valid;
  }

  /** The current key, which the caller owns. Requires `valid`. */
  get key(): Uint8Array {
    this.#mustBeValid();
    const { keyBytes, keyStart, keyLength } = this.#cursor;
    return userKey(keyBytes, keyStart, keyLength, this.#memory);
  }

  /**
   * The current value, which the caller owns. Only this getter reads the value log. Requires `valid`. @throws
   * CorruptionError
   */
  get value(): Uint8Array {
    this.#mustBeValid();
    return valueOf(this.#cursor, this.#valueLog, this.#memory);
  }

  /** The length of the current value, found without reading the value. Requires `valid`. */
  get valueBytes(): number {
    this.#mustBeValid();
    const { kind, keyLength, valueBytes, valueStart, valueLength } = this.#cursor;
    if (kind !== KIND_VALUE_POINTER) return valueLength;
    return pointerRawLength(valueBytes, valueStart, valueLength) - VALUE_RECORD_HEADER_BYTES - keyLength;
  }

  /** The expiry time of the current row in wall-clock milliseconds, or 0 if it never expires. Requires `valid`. */
  get expiresAt(): number {
    this.#mustBeValid();
    return this.#cursor.expiresAt;
  }

  /** Moves to the first row and returns `valid`. */
  first(): boolean {
    this.#mustBeOpen();
    this.#isPositioned = false;
    this.#cursor.first();
    return this.#moved(false);
  }

  /** Moves to the last row and returns `valid`. */
  last(): boolean {
    this.#mustBeOpen();
    this.#isPositioned = false;
    this.#cursor.last();
    return this.#moved(true);
  }

  /** Moves to the first row with a key >= `key`. */
  seek(key: Uint8Array | string): boolean {
    this.#mustBeOpen();
    const target = encodeKey(this.#family, key);
    this.#isPositioned = false;
    this.#cursor.seek(target, 0, target.length);
    return this.#moved(false);
  }

  /** Moves to the last row with a key <= `key`. */
  seekForPrev(key: Uint8Array | string): boolean {
    this.#mustBeOpen();
    const target = keySuccessor(encodeKey(this.#family, key));
    this.#isPositioned = false;
    this.#cursor.seekBefore(target, 0, target.length);
    return this.#moved(true);
  }

  /** Moves to the next row. Returns false at the end, or if the iterator was invalid. */
  next(): boolean {
    this.#mustBeOpen();
    if (!this.valid) return false;
    this.#isPositioned = false;
    this.#cursor.next();
    return this.#moved(false);
  }

  /** Moves to the previous row. Returns false at the start, or if the iterator was invalid. */
  prev(): boolean {
    this.#mustBeOpen();
    if (!this.valid) return false;
    this.#isPositioned = false;
    this.#cursor.prev();
    return this.#moved(true);
  }

  /** Releases the memtables and tables that the iterator pins. Idempotent. */
  close(): void {
    this.#isPositioned = false;
    this.#hold.release(iteratorClosed);
  }

  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #moved(isReverse: boolean): boolean {
    if (this.#foreign !== undefined) skipForeign(this.#cursor, this.#foreign, isReverse);
    this.#isPositioned = true;
    return this.#cursor.valid;
  }

  #mustBeOpen(): void {
    if (this.#hold.isReleased) throw this.#hold.refusal('use this iterator');
  }

  #mustBeValid(): void {
    this.#mustBeOpen();
    if (!this.valid) throw rangeError('Cannot read iterator: it is not positioned on a row');
  }
}

const iteratorClosed = (call: string): Error => new ClosedError(call, 'iterator');
