/**
 * Keeps the indexes and filters of open tables within a byte budget. The databases of a thread that have the default
 * `indexCacheBytes` share one pool, and each other database has its own (table-cache.ts).
 *
 * Filters are evicted before indexes. A lookup without a filter reads at most one block in vain, whereas a lookup
 * without an index must read and decode the whole index. Filters that have rejected no key go first, which are usually
 * those of the last level. Indexes are evicted by the CLOCK algorithm. The index that was just loaded is never evicted,
 * so a read always makes progress.
 *
 * The memory of an evicted index or filter is reused, within the budget. The index of a 64 MiB table takes several
 * hundred KiB outside the V8 heap. The garbage collector lets up to 64 MB of such buffers pile up, and fragmentation
 * keeps freed ones from returning to the system.
 *
 * The shared pool holds its readers weakly, so that a database which the program has dropped without closing it can be
 * collected.
 */

import { assert } from '../../base/assert.js';
import { KIB, MIB } from '../../base/limits.js';
import { type Held, type Hold, holdStrongly } from '../../base/thread-memory.js';
import type { TableReader } from './table-reader.js';

/** Smaller buffers are not pooled, because they do not burden the garbage collector. */
const FREE_BYTES_MIN = 64 * KIB;
/** The limit on all free buffers, which matters if the budget is large. */
const FREE_BYTES_MAX = 64 * MIB;
/** A free buffer is not used for a request that it exceeds by more than this factor. */
const FREE_RATIO_MAX = 2;

/** An open table, and the bytes that the pool counts for it. */
interface Slot {
  readonly reader: Held<TableReader>;
  neededBytes: number;
  bytes: number;
}

export class IndexPool {
  readonly bytesMax: number;
  /** The monotonic time until which a shortage of this pool needs no further line in the log. */
  warnedUntilMs = Number.NEGATIVE_INFINITY;
  readonly #slots = new WeakMap<TableReader, Slot>();
  readonly #hold: Hold;
  /** The tables with a loaded index, in clock order. */
  readonly #loaded: Slot[] = [];
  /** The tables with a loaded filter, in the order of loading. */
  readonly #filtered = new Set<Slot>();
  /** The buffers of evicted indexes and filters, oldest first. */
  readonly #free: ArrayBuffer[] = [];
  #freeBytes = 0;
  #hand = 0;
  #bytes = 0;
  #neededBytes = 0;

  /** One table's index may exceed `bytesMax`. */
  constructor(bytesMax: number, hold: Hold = holdStrongly) {
    this.#hold = hold;
    this.bytesMax = bytesMax;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** An estimate of the memory that the indexes and filters of all tables would take. */
  get neededBytes(): number {
    return this.#neededBytes;
  }

  addTable(reader: TableReader, neededBytes: number): void {
    const slot: Slot = {
      reader: this.#hold(reader, () => this.#forget(slot)),
      neededBytes,
      bytes: 0,
    };
    this.#slots.set(reader, slot);
    this.#neededBytes += neededBytes;
  }

  removeTable(reader: TableReader): void {
    this.#forget(this.#slotOf(reader));
    this.#slots.delete(reader);
  }

  /** Counts the index that `reader` has just loaded, and makes room for it. */
  addIndex(reader: TableReader, bytes: number): void {
    this.#loaded.push(this.#count(reader, bytes));
    this.#makeRoom(0, reader);
  }

  removeIndex(reader: TableReader, bytes: number): void {
    const wasLoaded = this.#leaveClock(this.#count(reader, -bytes));
    assert(wasLoaded, 'index pool: dropped index is not counted');
  }

  addFilter(reader: TableReader, bytes: number): void {
    this.#filtered.add(this.#count(reader, bytes));
    this.#makeRoom(0, reader);
  }

  removeFilter(reader: TableReader, bytes: number): void {
    this.#filtered.delete(this.#count(reader, -bytes));
  }

  #slotOf(reader: TableReader): Slot {
    const slot = this.#slots.get(reader);
    assert(slot !== undefined, 'index pool: the table has been added');
    return slot;
  }

  #count(reader: TableReader, bytes: number): Slot {
    const slot = this.#slotOf(reader);
    slot.bytes += bytes;
    this.#bytes += bytes;
    return slot;
  }

  #leaveClock(slot: Slot): boolean {
    const at = this.#loaded.indexOf(slot);
    if (at < 0) return false;
    this.#loaded.splice(at, 1);
    if (at < this.#hand) this.#hand--;
    return true;
  }

  /** Stops counting a table that has been removed or collected. Idempotent. */
  #forget(slot: Slot): void {
    slot.reader.release();
    this.#leaveClock(slot);
    this.#filtered.delete(slot);
    this.#bytes -= slot.bytes;
    this.#neededBytes -= slot.neededBytes;
    slot.bytes = slot.neededBytes = 0;
  }

  /** Returns the reader of a slot, or forgets the slot if its reader has been collected. */
  #readerOf(slot: Slot): TableReader | undefined {
    const reader = slot.reader.deref();
    if (reader === undefined) this.#forget(slot);
    return reader;
  }

  hasRoomFor(bytes: number): boolean {
    return this.#bytes + roundUp(bytes) <= this.bytesMax;
  }

  /**
   * Evicts what has not been used since the last attempt, to make room for the filter of `reader`. Returns true if
   * there is room.
   */
  tryRoomFor(bytes: number, reader: TableReader): boolean {
    this.#dropFilters(roundUp(bytes), false);
    for (const slot of [...this.#loaded]) {
      const other = this.#readerOf(slot);
      if (other === undefined) continue;
      if (!other.wasIndexUsed && other !== reader && !this.hasRoomFor(bytes)) other.dropIndex();
      other.wasIndexUsed = false;
      other.wasFilterUsed = false;
    }
    return this.hasRoomFor(bytes);
  }

  /** Makes room, and finds memory that is free and not much larger, or new memory. */
  takeMemory(bytes: number): ArrayBuffer {
    const wanted = roundUp(bytes);
    this.#makeRoom(wanted, undefined);
    const room = this.bytesMax - this.#bytes;
    let best = -1;
    let bestBytes = Math.min(wanted * FREE_RATIO_MAX, Math.max(wanted, room) + 1);
    for (let i = 0; i < this.#free.length; i++) {
      const size = (this.#free[i] as ArrayBuffer).byteLength;
      if (size >= bytes && size < bestBytes) [best, bestBytes] = [i, size];
    }
    if (best >= 0) return this.#unfree(best);
    // No free buffer fits, so release some of them to make room for the new one.
    this.shrink(Math.min(room, this.#freeBytes) - wanted);
    return new ArrayBuffer(wanted);
  }

  /** Takes back a buffer that is no longer in use. */
  giveMemory(memory: ArrayBuffer): void {
    const size = memory.byteLength;
    if (size < FREE_BYTES_MIN || this.#bytes + size > this.bytesMax) return;
    this.#free.push(memory);
    this.#freeBytes += size;
    this.shrink(Math.min(FREE_BYTES_MAX, this.bytesMax - this.#bytes));
  }

  /** Drops free buffers, the oldest first, until they take at most `freeBytesMax`. */
  shrink(freeBytesMax: number): void {
    while (this.#freeBytes > freeBytesMax && this.#free.length > 0) this.#unfree(0);
  }

  #unfree(i: number): ArrayBuffer {
    const memory = this.#free.splice(i, 1)[0] as ArrayBuffer;
    this.#freeBytes -= memory.byteLength;
    return memory;
  }

  /** Evicts until `bytes` more fit. `spared` keeps its index. */
  #makeRoom(bytes: number, spared: TableReader | undefined): void {
    this.#dropFilters(bytes, false);
    this.#dropFilters(bytes, true);
    const kept = spared === undefined ? 0 : 1;
    while (this.#bytes + bytes > this.bytesMax && this.#loaded.length > kept) this.#advanceHand(spared);
  }

  #dropFilters(bytes: number, alsoUsed: boolean): void {
    for (const slot of this.#filtered) {
      if (this.#bytes + bytes <= this.bytesMax) return;
      const reader = this.#readerOf(slot);
      if (reader !== undefined && (alsoUsed || !reader.wasFilterUsed)) reader.dropFilter();
    }
  }

  /** Moves the clock by one table, which loses its flag or its index. */
  #advanceHand(spared: TableReader | undefined): void {
    if (this.#hand >= this.#loaded.length) this.#hand = 0;
    const candidate = this.#readerOf(this.#loaded[this.#hand] as Slot);
    if (candidate === undefined) return;
    if (candidate === spared || candidate.wasIndexUsed) {
      candidate.wasIndexUsed = false;
      this.#hand++;
    } else {
      candidate.dropIndex();
    }
  }
}

/** Rounds up to an eighth of the next power of two, so that tables of similar size can reuse each other's buffers. */
export function roundUp(bytes: number): number {
  if (bytes < FREE_BYTES_MIN) return bytes;
  const step = 2 ** (28 - Math.clz32(bytes));
  return Math.ceil(bytes / step) * step;
}
