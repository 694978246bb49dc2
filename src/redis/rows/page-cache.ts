/**
 * A cache of tree pages (page.ts), for a backend through which all writes pass. A change of a large sorted
 * set reads six or more pages. A hit saves building the row key, searching the pending writes and the engine, and
 * validating the page. The engine's row cache does not help here, because every write of a page invalidates its entry.
 *
 * The cache is direct-mapped, and the pages of one collection have consecutive numbers, so they rarely share a slot.
 * Pages are copied in, because a pooled array would keep its piece of the pool alive, and copied out, because slots are
 * overwritten.
 *
 * A write updates a cached page before it is committed, so the backend must clear the cache when changes are undone. A
 * reply still waits for that commit, because every change of a page also writes the collection's head, which the reader
 * has read. The reaper bypasses the cache, which is safe because the id of a deleted collection is never used again.
 */

import { bufferOver, equalBytes } from '../../base/bytes/bytes.js';
import { pooledShifted } from '../../base/bytes/pooled-bytes.js';
import { SERIAL_BYTES } from './element-keys.js';
import { type Page, PAGE_BYTES_MAX } from './page.js';

/** The pages take 7 MiB. The operating system commits that memory only when it is first touched. */
export const PAGE_SLOTS = 8192;

export class PageCache {
  readonly #memory = new ArrayBuffer(PAGE_SLOTS * PAGE_BYTES_MAX);
  /** A view of the memory of each slot that has been used. */
  readonly #slots = new Array<Buffer | undefined>(PAGE_SLOTS).fill(undefined);
  readonly #ids = new Uint8Array(PAGE_SLOTS * SERIAL_BYTES);
  readonly #rows = new Float64Array(PAGE_SLOTS);
  /** The length of the page in each slot, or 0 if the slot is empty. */
  readonly #lengths = new Uint16Array(PAGE_SLOTS);

  /** Returns a copy of the page `row` of the collection `id`, or undefined on a miss. */
  get(id: Uint8Array, row: number): Page | undefined {
    const slot = slotOf(id, row);
    if (!this.#holds(slot, id, row)) return undefined;
    return pooledShifted(this.#slots[slot] as Buffer, 0, 0, this.#lengths[slot] as number);
  }

  /** Adds a page that has been read and validated. A local collection has a longer id, and is not cached. */
  add(id: Uint8Array, row: number, page: Page): void {
    if (id.length !== SERIAL_BYTES) return;
    const slot = slotOf(id, row);
    this.#ids.set(id, slot * SERIAL_BYTES);
    this.#rows[slot] = row;
    this.#store(slot, page);
  }

  /** Records a write of a row, or its deletion if `page` is undefined. A row that is not cached is not added. */
  update(id: Uint8Array, row: number, page: Page | undefined): void {
    const slot = slotOf(id, row);
    if (this.#holds(slot, id, row)) this.#store(slot, page);
  }

  clear(): void {
    this.#lengths.fill(0);
  }

  #holds(slot: number, id: Uint8Array, row: number): boolean {
    if (this.#lengths[slot] === 0 || this.#rows[slot] !== row) return false;
    return id.length === SERIAL_BYTES && equalBytes(this.#ids, slot * SERIAL_BYTES, id, 0, SERIAL_BYTES);
  }

  #store(slot: number, page: Page | undefined): void {
    this.#lengths[slot] = 0;
    if (page === undefined || page.length > PAGE_BYTES_MAX) return;
    (this.#slots[slot] ??= bufferOver(this.#memory, slot * PAGE_BYTES_MAX, PAGE_BYTES_MAX)).set(page);
    this.#lengths[slot] = page.length;
  }
}

/** The last two digits of an id are random, and choose the slot of the collection's first page. */
function slotOf(id: Uint8Array, row: number): number {
  return (((id[SERIAL_BYTES - 2] as number) << 7) + (id[SERIAL_BYTES - 1] as number) + row) & (PAGE_SLOTS - 1);
}
