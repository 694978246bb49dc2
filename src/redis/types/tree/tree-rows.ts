/**
 * The rows of all trees of one collection: pages, and the parts of long keys. They have the tag "T", and numbers that
 * no two of them share. The rows of a long key belong to exactly one cell.
 */

import { assert } from '../../../base/assert.js';
import { copyBytes } from '../../../base/bytes/bytes.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { KIB, MIB } from '../../../base/limits.js';
import type { Collection } from '../../keyspace/collection.js';
import { requireIntact } from '../../rows/intact.js';
import {
  cellStart,
  childRow,
  INLINE_KEY_BYTES_MAX,
  keyEnd,
  levelOf,
  LONG_KEY,
  LONG_KEY_BYTES,
  NUMBER_BYTES,
  type Page,
  partOf,
  PREFIX_BYTES,
  readNumber,
  storedPage,
  VALUE_BYTES_MAX,
  writeNumber,
} from '../../rows/page.js';

const TAG = 0x54; // on disk, frozen
/** Where the parts of a long key begin. They grow, so a comparison with a short key reads little of a huge one. */
const PART_STARTS = [PREFIX_BYTES, 16 * KIB, MIB, 32 * MIB]; // on disk, frozen
const FIRST_ROW_AT = 1 + PREFIX_BYTES;
const LENGTH_AT = FIRST_ROW_AT + NUMBER_BYTES;
const NO_ROWS: readonly number[] = [];

export interface TreeEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export class TreeRows {
  /** The number of the next new row, below 2^40. The caller stores it. */
  next: number;
  readonly #collection: Collection;
  #held: Map<number, Uint8Array> | undefined;

  constructor(collection: Collection, next = 0) {
    this.next = next;
    this.#collection = collection;
  }

  /** Rows are fetched from a cluster, so it pays to prefetch them. */
  get isRemote(): boolean {
    return this.#collection.isRemote;
  }

  /**
   * Keeps writes in memory until `flush`. Then a page that many changes touch counts once towards the size of the
   * write.
   */
  hold(): void {
    this.#held ??= new Map();
  }

  flush(): void {
    const held = this.#held;
    this.#held = undefined;
    held?.forEach((bytes, row) => this.write(row, bytes));
  }

  prefetch(rows: Iterable<number>): void {
    this.#collection.prefetch(TAG, () => rows);
  }

  read(row: number): Uint8Array {
    return this.#held?.get(row) ?? this.#collection.require(TAG, row);
  }

  child(branch: Page, index: number): Page {
    const row = childRow(branch, index);
    const page = this.#held?.get(row) ?? this.#collection.cachedPage(row) ?? this.#load(row);
    // Levels must decrease, so that a descent ends even in a corrupt tree.
    requireIntact(levelOf(page) < levelOf(branch));
    return page;
  }

  #load(row: number): Page {
    const page = storedPage(this.#collection.require(TAG, row));
    this.#collection.cachePage(row, page);
    return page;
  }

  write(row: number, bytes: Uint8Array): void {
    if (this.#held !== undefined) {
      this.#held.set(row, bytes);
      return;
    }
    this.#collection.put(TAG, row, bytes);
    this.#collection.updateCachedPage(row, bytes);
  }

  /** Returns the number of the new row. */
  add(bytes: Uint8Array): number {
    assert(this.next < 2 ** (8 * NUMBER_BYTES) - 1, 'tree: no row number is left');
    this.write(this.next, bytes);
    return this.next++;
  }

  delete(row: number): void {
    this.#held?.delete(row);
    this.#collection.delete(TAG, row);
    this.#collection.updateCachedPage(row, undefined);
  }

  /** Makes a cell, and the rows of a long key. */
  newCell(key: Uint8Array, value: Uint8Array): Uint8Array {
    assert(value.length <= VALUE_BYTES_MAX, 'tree: the value is too long');
    const isLong = key.length > INLINE_KEY_BYTES_MAX;
    const valueStart = isLong ? LONG_KEY_BYTES : 1 + key.length;
    const cell = pooledBytes(valueStart + value.length);
    cell[0] = isLong ? LONG_KEY : key.length;
    copyBytes(key, 0, cell, 1, isLong ? PREFIX_BYTES : key.length);
    copyBytes(value, 0, cell, valueStart, value.length);
    if (!isLong) return cell;
    writeNumber(cell, FIRST_ROW_AT, this.next);
    writeNumber(cell, LENGTH_AT, key.length);
    for (const [i, start] of PART_STARTS.entries()) {
      if (start < key.length) this.add(Buffer.from(key.subarray(start, PART_STARTS[i + 1])));
    }
    return cell;
  }

  /** The key of a cell; or, of a longer key, a prefix of at least `bytesWanted`. */
  keyAt(page: Page, index: number, bytesWanted = Infinity): Uint8Array {
    const at = cellStart(page, index);
    if (page[at] !== LONG_KEY) return partOf(page, at + 1, keyEnd(page, at));
    const parts = rowsOfKey(page, index, bytesWanted).map((row) => this.read(row));
    return Buffer.concat([partOf(page, at + 1, at + FIRST_ROW_AT), ...parts]);
  }

  /** Deletes the rows of the key of a cell, if it has any. */
  releaseKey(page: Page, index: number): void {
    for (const row of rowsOfKey(page, index)) this.delete(row);
  }
}

/** The rows that hold the first `bytesWanted` of the key of a cell. */
export function rowsOfKey(page: Page, index: number, bytesWanted = Infinity): readonly number[] {
  const at = cellStart(page, index);
  if (page[at] !== LONG_KEY) return NO_ROWS;
  const first = readNumber(page, at + FIRST_ROW_AT);
  const end = Math.min(readNumber(page, at + LENGTH_AT), bytesWanted);
  return PART_STARTS.filter((start) => start < end).map((_, i) => first + i);
}
