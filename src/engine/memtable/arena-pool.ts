/**
 * Arenas of memtables: SharedArrayBuffers, recycled. A memory page that was touched once stays
 * with the process, and buffers wait for the garbage collector of every worker that saw them: 60
 * fresh buffers of 64 MiB reached 3.9 GB, three recycled ones 244 MB.
 *
 * An arena has one owner at a time: from `acquire` to `release`, during which its memtable and all who
 * hold the memtable's descriptor, in this thread or another, may use it. A recycled arena holds
 * what the last owner left; the indexes reset what they need.
 *
 * The pool does not limit how many arenas are out (the write queue does, by back pressure), only how
 * many free ones it keeps. It also tracks how much of each arena is resident, for the budget of the thread
 * (memtable-budget.ts).
 */

import { assert } from '../../base/assert.js';
import type { ThreadMemory } from '../../base/thread-memory.js';
import { journalBytesFor } from './insert-journal.js';

/** The memory of one memtable. Views of it are given their length: V8 is slow with those that could grow. */
export interface Arena {
  /** Record groups with their entries. */
  readonly data: SharedArrayBuffer;
  /** Skip list or radix tree. */
  readonly index: SharedArrayBuffer;
  /** The Bloom filter of the keys (memtable.ts). */
  readonly filter: SharedArrayBuffer;
  /** The latest inserts (insert-journal.ts). */
  readonly journal: SharedArrayBuffer;
}

export interface ArenaPoolMetrics {
  /** Free arenas kept. */
  readonly free: number;
  /** Arenas acquired and not released, those of unusual size included. */
  readonly used: number;
  /** Bytes of all of them. */
  readonly bytes: number;
}

/** No index arena is larger: offsets in it have 31 bits. */
export const INDEX_BYTES_MAX = 2 ** 31 - 8;

/**
 * How a pool serves a request that exceeds its usual sizes. A `fixed` pool allocates an arena that it does not recycle.
 * A `growing` pool raises its usual sizes for good, which suits a reader, because another process decides the size of
 * its memtables.
 */
export type ArenaSizing = 'fixed' | 'growing';

export class ArenaPool {
  /** Set if the arenas count against the memtable budget of the thread. */
  sharedMemory: ThreadMemory | undefined = undefined;
  /** Called after an arena has been taken back, with the bytes that its last owner has written. */
  onRelease: (touchedBytes: number) => void = () => undefined;
  #dataBytes: number;
  #indexBytes: number;
  #freeMax: number;
  readonly #sizing: ArenaSizing;
  readonly #free: Arena[] = [];
  readonly #used = new Set<Arena>();
  /** The most that a previous owner of each arena has touched, in bytes. */
  readonly #resident = new WeakMap<Arena, number>();
  /** Arenas in use that are not recycled. */
  readonly #retired = new WeakSet<Arena>();

  /** Sizes in bytes of the arenas that are recycled; `freeMax` is the most that `release` keeps. */
  constructor(dataBytes: number, indexBytes: number, freeMax: number, sizing: ArenaSizing = 'fixed') {
    this.#sizing = sizing;
    this.#dataBytes = dataBytes;
    this.#indexBytes = indexBytes;
    this.#freeMax = freeMax;
  }

  /**
   * An arena of at least these sizes: a usual one when that is enough, else a fresh, larger one (see ArenaSizing).
   * Never blocks.
   * @throws RangeError when the machine has no such memory.
   */
  acquire(dataBytes = this.#dataBytes, indexBytes = this.#indexBytes): Arena {
    const isUsual = dataBytes <= this.#dataBytes && indexBytes <= this.#indexBytes;
    const arena = isUsual
      ? (this.#free.pop() ?? newArena(this.#dataBytes, this.#indexBytes))
      : this.#larger(Math.max(dataBytes, this.#dataBytes), Math.max(indexBytes, this.#indexBytes));
    this.#used.add(arena);
    return arena;
  }

  #larger(dataBytes: number, indexBytes: number): Arena {
    if (this.#sizing === 'fixed') return newArena(dataBytes, indexBytes);
    // Each step leaves the smaller arenas to the garbage collector. To keep the steps few, sizes double, and the index
    // grows with the data.
    const dataFactor = powerOfTwoFrom(dataBytes / this.#dataBytes);
    const indexFactor = Math.max(dataFactor, powerOfTwoFrom(indexBytes / this.#indexBytes));
    const arena = newArena(
      Math.max(dataBytes, Math.min(dataFactor * this.#dataBytes, INDEX_BYTES_MAX)),
      Math.max(indexBytes, Math.min(indexFactor * this.#indexBytes, INDEX_BYTES_MAX)),
    );
    this.#dataBytes = arena.data.byteLength;
    this.#indexBytes = arena.index.byteLength;
    this.clear();
    return arena;
  }

  /** Raises the limit on the free arenas to `freeMax`, if it is lower. */
  keepUpTo(freeMax: number): void {
    this.#freeMax = Math.max(this.#freeMax, freeMax);
  }

  /** Takes an arena back, of which the owner has written `touchedBytes`. No thread may use it afterwards. */
  release(arena: Arena, touchedBytes = 0): void {
    assert(this.#used.delete(arena), 'arena pool: an arena is released once, to the pool it came from');
    const isUsual = arena.data.byteLength === this.#dataBytes && arena.index.byteLength === this.#indexBytes;
    this.#resident.set(arena, Math.max(touchedBytes, this.residentBytesOf(arena)));
    if (isUsual && this.#free.length < this.#freeMax && !this.isRetired(arena)) this.#free.push(arena);
    else this.#drop(arena);
    this.onRelease(touchedBytes);
  }

  /** Makes `release` drop an arena that is in use, instead of recycling it. */
  retire(arena: Arena): void {
    if (this.#used.has(arena)) this.#retired.add(arena);
  }

  /** Undoes `retire`. */
  reinstate(arena: Arena): void {
    this.#retired.delete(arena);
  }

  isRetired(arena: Arena): boolean {
    return this.#retired.has(arena);
  }

  /** Returns the bytes of an arena that its previous owners have left resident. */
  residentBytesOf(arena: Arena): number {
    return this.#resident.get(arena) ?? 0;
  }

  get freeResidentBytes(): number {
    return this.#free.reduce((sum, arena) => sum + this.residentBytesOf(arena), 0);
  }

  /** Drops the free arenas. */
  clear(): void {
    for (const arena of this.#free.splice(0)) this.#drop(arena);
  }

  #drop(arena: Arena): void {
    this.sharedMemory?.abandon(arena.data, this.residentBytesOf(arena));
  }

  inspect(): ArenaPoolMetrics {
    let bytes = 0;
    for (const arena of this.#free) bytes += arena.data.byteLength + arena.index.byteLength;
    for (const arena of this.#used) bytes += arena.data.byteLength + arena.index.byteLength;
    return { free: this.#free.length, used: this.#used.size, bytes };
  }
}

/** Returns the smallest power of two that is at least `ratio`, which must be at least 1. */
function powerOfTwoFrom(ratio: number): number {
  return 2 ** (32 - Math.clz32(Math.ceil(ratio) - 1));
}

const FILTER_WORDS_LOG_MIN = 1;
const FILTER_WORDS_LOG_MAX = 20;
/**
 * The bytes of data per filter word. The false-positive rate is 0.3 % for rows of this size, and 1.1 % for rows of half
 * of it.
 */
const BYTES_PER_FILTER_WORD = 1024;

/** Returns the filter size, a power of two, for a data arena of `dataBytes`. */
export function filterBytesFor(dataBytes: number): number {
  const log = 31 - Math.clz32(Math.max(1, dataBytes / BYTES_PER_FILTER_WORD));
  return 4 << Math.min(FILTER_WORDS_LOG_MAX, Math.max(FILTER_WORDS_LOG_MIN, log));
}

/** Allocates an arena that belongs to no pool yet. */
export function newArena(dataBytes: number, indexBytes: number): Arena {
  return {
    data: systemMemory(dataBytes),
    index: systemMemory(indexBytes),
    filter: systemMemory(filterBytesFor(dataBytes)),
    journal: systemMemory(journalBytesFor(dataBytes)),
  };
}

/**
 * Allocates memory whose pages become resident only when used. V8 maps a growable buffer directly from the operating
 * system. A fixed one comes from the process allocator, which must zero reused memory: that costs 30 ms and 30 MB for
 * an index.
 */
function systemMemory(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(bytes, { maxByteLength: bytes });
}
