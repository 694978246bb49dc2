/**
 * A cache of verified blocks and of rows (row-cache.ts) under one byte budget. The memory consists of slabs ("chunks")
 * of 1 MiB instead of one allocation per block, so the budget bounds real memory use. A chunk holds rows, or is divided
 * into slots of one size class. The chunks, the slot arrays and the row index together stay below the budget.
 *
 *   slot number = chunk * slotsPerChunk + index;  bytes at chunks[chunk][index * slot size]
 *
 * A lookup needs no hashing: every table owns an Int32Array from block to slot (CachedTable.slots), which the cache
 * clears on eviction.
 *
 * Each size class evicts by S3-FIFO (Yang et al., "FIFO queues are all you need for cache eviction", SOSP 2023). New
 * blocks enter a small queue (a tenth of the class). Blocks that are hit there move to the main queue. The others are
 * evicted but remembered in a ghost list, and go straight to the main queue if they return. The main queue gives a
 * block one more round per hit, up to three. A scan therefore passes only through the small queue, and a hit writes one
 * byte without relinking anything.
 *
 * A class without free memory steals a chunk from another class if it has no chunk yet, or if that chunk is empty or
 * has fewer hits than its own (sampled once per chunk's worth of evictions). The row cache competes in the same way.
 *
 * Admission: a point read admits a block only on a second request soon afterwards (`reserveAgain`). The same applies to
 * scans once memory is full, because most blocks are not worth the copy and the eviction.
 *
 * Lookups of many different cold rows give their block a high hit count, so such blocks would displace the hot rows.
 * While the cache prefers rows (row-preference.ts), a lookup that caches its row therefore does not count as a hit on
 * its block (`onRow`).
 *
 * A *dense* block holds pointers to values many times its size. It is admitted at once and its hits count DENSE_WORTH
 * times, because the row cache would need that much more memory for the same hits. The blocks of resident tables
 * (residency.ts) and the pages of their hash indexes get the same preference. They take ordinary slots, so the budget
 * covers them, and they are evicted once they are no longer read.
 *
 * The cache is synchronous and belongs to one thread. There is no pinning: the bytes of a slot are *borrowed* until the
 * next reserve, drop or row insertion, and a caller that needs them longer must copy them.
 */

import { assert, INVARIANTS } from '../../base/assert.js';
import { viewOf } from '../../base/bytes/codec.js';
import type { Memory } from '../../base/env.js';
import { KIB, MIB } from '../../base/limits.js';
import { BufferPool } from './buffer-pool.js';
import type { CachedTable } from './cached-table.js';
import { ChunkSource, FIRST_CHUNKS } from './chunk-source.js';
import { fingerprint, GhostList } from './ghost-list.js';
import { Residency, type ResidencyStats } from './residency.js';
import { type ChunkLender, RowCache, rowIndexBytes } from './row-cache.js';
import { RowPreference } from './row-preference.js';
import { SizeClasses, SLOT_BYTES_MIN } from './size-classes.js';

const NONE = -1;
/** The cache remembers this many of the blocks from which the latest rows have come. */
const BLOCKS_OF_ROWS_MAX = 16;
const CHUNK_BYTES_MAX = MIB;
const CHUNK_BYTES_MIN = 64 * KIB;
/** The chunk size is halved until the budget holds at least this many chunks. */
const CHUNKS_WANTED = 16;
/** Slot arrays and fingerprints per slot: 5 * 4 + 1 + 4 bytes; a chunk counts as its bytes plus these. */
const META_BYTES_PER_SLOT = 25;

/** Bits of a slot's state byte: hits (0 to 3), queue, use, density. */
const HITS = 0x03;
const MAIN = 0x04;
const USED = 0x10;
/** Marks a block of a dense or resident table. */
const DENSE = 0x20;
/** What a hit of a dense block counts, against one of as many bytes of rows. */
const DENSE_WORTH = 32;

/** The class of a chunk that holds rows. */
const ROWS = 0xff;

/** Hits in the small queue that earn a place in the main one; on skewed loads 1 gave 1 to 2 % more hits than 2. */
const PROMOTION_HITS = 1;
/** Second chances looked at in one eviction, so that it stays short when everything is hot. */
const EVICTION_STEPS_MAX = 128;
/** How many chunks' worth of repeated block requests a class must see before it takes its first chunk. */
const START_CHUNKS = 8;
/** The number of chunks, its own and of other classes, that a class samples before it steals one. */
const STEAL_SAMPLES = 8;

/** Resident tables may plan for this share of the chunks, after two for rows and hash indexes. */
const RESIDENT_SHARE = 0.75;

/** Counters since the cache was made, and its memory; plain data. */
export interface BlockCacheStats {
  readonly budgetBytes: number;
  /** Chunks and their bookkeeping. */
  readonly memoryBytes: number;
  /** Bytes of the blocks cached now. */
  readonly usedBytes: number;
  readonly hitsL0: number;
  readonly hitsOther: number;
  readonly missesL0: number;
  readonly missesOther: number;
  readonly inserts: number;
  readonly evictions: number;
  /** Blocks too large for a slot, and all of them when the budget is 0. */
  readonly rejected: number;
  readonly chunksMoved: number;
  /**
   * An estimate of the gets that missed the full cache, and that a cache of up to about eight times the size would have
   * served. It is based on a sample of the gets that read a block which an earlier get had read. Scans do not count.
   */
  readonly repeatedMisses?: number;
  readonly resident: ResidencyStats;
}

/** One size class; queues are doubly linked through the slot arrays, free slots singly. */
class ClassState {
  slots = 0;
  free = NONE;
  smallHead = NONE;
  smallTail = NONE;
  smallCount = 0;
  mainHead = NONE;
  mainTail = NONE;
  /** Evictions since the class last looked for a chunk. */
  pressure = 0;
}

export class BlockCache implements ChunkLender {
  readonly budgetBytes: number;
  readonly chunkBytes: number;
  readonly chunksMax: number;
  readonly rows: RowCache;
  readonly residency: Residency;
  /** Buffers for reads that bypass the cache. */
  readonly buffers = new BufferPool();
  readonly #slotsPerChunk: number;
  readonly #slotShift: number;
  readonly #classes: SizeClasses;
  readonly #states: ClassState[];
  readonly #chunks: Uint8Array[] = [];
  readonly #views: DataView[] = [];
  readonly #source: ChunkSource;
  readonly #chunkClass: Uint8Array;
  /** Slot size of each chunk, bytes. */
  readonly #chunkSlotBytes: Uint32Array;
  /** Slots in use of each chunk. */
  readonly #chunkUsed: Uint16Array;
  /**
   * This array and the following ones are indexed by slot. They grow with each of the first chunks, and then to their
   * full size.
   */
  #state: Uint8Array = new Uint8Array(0);
  /** The id of the block's table. */
  #cachedTable: Uint32Array = new Uint32Array(0);
  /** Block number. */
  #item: Uint32Array;
  #length: Uint32Array;
  #next: Int32Array = new Int32Array(0);
  #previous: Int32Array;
  readonly #ghosts: GhostList;
  /** The blocks from which the latest rows have come. */
  readonly #blocksOfRows = new GhostList(BLOCKS_OF_ROWS_MAX);
  /** The slot of the block that the latest request has hit, or NONE. */
  #touched = NONE;
  /** The fingerprint of the block that the latest request has missed, or 0, and its size. */
  #missed = 0;
  #missedBytes = 0;
  readonly #preference: RowPreference;
  readonly #cachedTables: (CachedTable | undefined)[] = [];
  readonly #freeIds: number[] = [];
  /** Per level class. */
  readonly #hits = new Float64Array(2);
  readonly #misses = new Float64Array(2);
  #usedBytes = 0;
  #inserts = 0;
  #evictions = 0;
  #rejected = 0;
  #chunksMoved = 0;
  #stealHand = 0;

  /**
   * A budget below one 64 KiB chunk and its bookkeeping disables the cache. `memory`, if given, pre-faults chunks
   * before they are needed.
   */
  constructor(budgetBytes: number, memory?: Memory) {
    let chunkBytes = CHUNK_BYTES_MAX;
    while (chunkBytes > CHUNK_BYTES_MIN && chunkBytes * CHUNKS_WANTED > budgetBytes) chunkBytes /= 2;
    this.budgetBytes = budgetBytes;
    this.chunkBytes = chunkBytes;
    this.#slotsPerChunk = chunkBytes / SLOT_BYTES_MIN;
    this.#slotShift = 31 - Math.clz32(this.#slotsPerChunk);
    const indexBytes = rowIndexBytes(budgetBytes);
    this.chunksMax = Math.floor(
      Math.max(0, budgetBytes - indexBytes) / (chunkBytes + this.#slotsPerChunk * META_BYTES_PER_SLOT),
    );
    this.#classes = new SizeClasses(chunkBytes);
    this.#states = Array.from(this.#classes.sizes, () => new ClassState());
    this.#source = new ChunkSource(chunkBytes, this.chunksMax, memory);
    this.#chunkClass = new Uint8Array(this.chunksMax);
    this.#chunkSlotBytes = new Uint32Array(this.chunksMax);
    this.#chunkUsed = new Uint16Array(this.chunksMax);
    this.#item = this.#cachedTable;
    this.#length = this.#cachedTable;
    this.#previous = this.#next;
    this.#ghosts = new GhostList(Math.ceil((this.chunksMax * this.#slotsPerChunk) / 4));
    this.rows = new RowCache(this, indexBytes);
    this.#preference = new RowPreference(this.rows, budgetBytes, chunkBytes);
    this.residency = new Residency(Math.max(0, this.chunksMax - 2) * chunkBytes * RESIDENT_SHARE);
  }

  /** Makes a table known; its `slots` are set to `blockCount` empty ones. */
  attach(cachedTable: CachedTable, blockCount: number): void {
    assert(cachedTable.id === NONE, 'block cache: attached twice');
    cachedTable.slots = new Int32Array(blockCount).fill(NONE);
    cachedTable.id = this.#freeIds.pop() ?? this.#cachedTables.length;
    this.#cachedTables[cachedTable.id] = cachedTable;
  }

  /** Frees the slots of a table that is closed or deleted. Idempotent. */
  drop(cachedTable: CachedTable): void {
    if (cachedTable.id === NONE) return;
    for (const slot of cachedTable.slots) if (slot !== NONE) this.release(slot);
    this.#cachedTables[cachedTable.id] = undefined;
    this.#freeIds.push(cachedTable.id);
    cachedTable.id = NONE;
  }

  /** Counts a hit on a slot of this level class and keeps the block longer. */
  touch(slot: number, levelClass: number): void {
    this.#touched = slot;
    this.#missed = 0;
    this.keep(slot);
    (this.#hits[levelClass] as number)++;
  }

  /** Like `touch`, but leaves the metrics alone. */
  keep(slot: number): void {
    const state = this.#state[slot] as number;
    if ((state & HITS) !== HITS) this.#state[slot] = state + 1;
  }

  countMiss(levelClass: number): void {
    (this.#misses[levelClass] as number)++;
  }

  /** The chunk that holds a slot; borrowed. */
  bytesOf(slot: number): Uint8Array {
    return this.#chunks[slot >>> this.#slotShift] as Uint8Array;
  }

  /** A view of the whole chunk that holds a slot. */
  viewOf(slot: number): DataView {
    return this.#views[slot >>> this.#slotShift] as DataView;
  }

  /** Start of a slot's bytes in its chunk. */
  startOf(slot: number): number {
    return (slot & (this.#slotsPerChunk - 1)) * (this.#chunkSlotBytes[slot >>> this.#slotShift] as number);
  }

  lengthOf(slot: number): number {
    return this.#length[slot] as number;
  }

  /**
   * A slot of `length` bytes for a block, evicting others; -1 when it is not to be cached. It counts as
   * cached at once: the caller fills it before anything else happens, or calls `release`.
   * Requires the block not cached.
   */
  reserve(cachedTable: CachedTable, block: number, length: number): number {
    if (INVARIANTS) assert(cachedTable.slots[block] === NONE, 'block cache: block is cached already');
    const slot = this.#take(cachedTable, block, length);
    if (slot !== NONE) cachedTable.slots[block] = slot;
    return slot;
  }

  /** Frees a slot. */
  release(slot: number): void {
    this.#detach(slot);
    const state = this.#states[this.#chunkClass[slot >>> this.#slotShift] as number] as ClassState;
    this.#state[slot] = 0;
    this.#next[slot] = state.free;
    state.free = slot;
  }

  /** Like `reserve`, but also returns -1 unless the block was requested recently. Point reads and scans use it. */
  reserveAgain(cachedTable: CachedTable, block: number, length: number): number {
    this.#touched = NONE;
    this.#missed = 0;
    if (cachedTable.isDense || cachedTable.isResident) return this.reserve(cachedTable, block, length);
    const print = fingerprint(cachedTable.id, block);
    this.#missed = print;
    this.#missedBytes = length;
    if (!this.#ghosts.take(print) && !this.#blocksOfRows.take(print)) {
      this.#ghosts.add(print);
      return NONE;
    }
    if (length <= this.#classes.bytesMax && this.chunksMax > 0 && !this.#mayStart(length)) return NONE;
    return this.reserve(cachedTable, block, length);
  }

  /**
   * The row cache calls this after it has stored a row, which most likely comes from the block of the latest request.
   * While rows are preferred, that request does not count as a use of the block. A cached block loses the hit again. A
   * refused block moves from the ghost list to a much shorter list, so that only an immediate second request admits it.
   */
  onRow(): void {
    const preference = this.#preference;
    const touched = this.#touched;
    const missed = this.#missed;
    this.#touched = NONE;
    this.#missed = 0;
    if (touched !== NONE) preference.countHit(this.#chunks.length);
    else if (missed !== 0) preference.countMiss(this.#chunks.length, missed, this.#missedBytes, !this.hasRoom);
    else return;
    if (!preference.prefersRows || this.hasRoom) return;
    if (touched === NONE) {
      if (this.#ghosts.take(missed)) this.#blocksOfRows.add(missed);
      return;
    }
    // The block has no hits left if the row has evicted it.
    const state = this.#state[touched] as number;
    if ((state & HITS) !== 0 && (state & DENSE) === 0) this.#state[touched] = state - 1;
  }

  /** The size of the largest block that can be cached. */
  get blockBytesMax(): number {
    return this.#classes.bytesMax;
  }

  /** True if the budget still has an unused chunk. */
  get hasRoom(): boolean {
    return this.#source.hasChunk;
  }

  /** Lends a chunk to the rows; see ChunkLender. */
  lend(use: number): number {
    if (this.hasRoom) {
      this.#growChunks();
      this.#chunkClass[this.#chunks.length - 1] = ROWS;
      return this.#chunks.length - 1;
    }
    let victim = this.#findEmpty(ROWS);
    // Only stored rows revise the preference, so it must not deny the rows their first chunk.
    const maySteal = !this.#preference.needsBlocks || this.rows.chunkCount === 0;
    if (victim === NONE && use > 0 && maySteal) victim = this.#findLessUsed(ROWS, use);
    if (victim === NONE) return NONE;
    this.#empty(victim);
    this.#chunkClass[victim] = ROWS;
    this.#chunksMoved++;
    return victim;
  }

  bytesOfChunk(chunk: number): Uint8Array {
    return this.#chunks[chunk] as Uint8Array;
  }

  stats(): BlockCacheStats {
    const perChunk = this.chunkBytes + this.#slotsPerChunk * META_BYTES_PER_SLOT;
    return {
      budgetBytes: this.budgetBytes,
      memoryBytes: this.#chunks.length * perChunk + this.rows.stats().indexBytes,
      usedBytes: this.#usedBytes,
      hitsL0: this.#hits[0] as number,
      hitsOther: this.#hits[1] as number,
      missesL0: this.#misses[0] as number,
      missesOther: this.#misses[1] as number,
      inserts: this.#inserts,
      evictions: this.#evictions,
      rejected: this.#rejected,
      chunksMoved: this.#chunksMoved,
      repeatedMisses: Math.round(this.#preference.repeatedMisses),
      resident: this.residency.stats(),
    };
  }

  /** A slot for (table, item), in its queue; -1 when rejected. */
  #take({ id: cachedTable, isDense, isResident }: CachedTable, item: number, length: number): number {
    const slot = length > this.#classes.bytesMax || this.chunksMax === 0 ? NONE : this.#claim(length);
    if (slot === NONE) {
      this.#rejected++;
      return NONE;
    }
    this.#inserts++;
    this.#usedBytes += length;
    (this.#chunkUsed[slot >>> this.#slotShift] as number)++;
    this.#cachedTable[slot] = cachedTable;
    this.#item[slot] = item;
    this.#length[slot] = length;
    const isReturning = this.#ghosts.take(fingerprint(cachedTable, item));
    // A dense block starts with one hit. Otherwise a chunk of such blocks could be stolen before its first hit.
    this.#state[slot] = USED | (isReturning ? MAIN : 0) | (isDense || isResident ? DENSE | 1 : 0);
    this.#push(slot);
    return slot;
  }

  /**
   * Throttles a class that would have to steal its first chunk: returns true only once per START_CHUNKS chunks' worth
   * of requests. Even random reads repeat a block now and then, and each stolen chunk costs a thousand cached rows.
   */
  #mayStart(length: number): boolean {
    const index = this.#classes.classOf(length);
    const state = this.#states[index] as ClassState;
    if (state.slots > 0 || this.hasRoom || this.#preference.needsBlocks) return true;
    const perChunk = Math.floor(this.chunkBytes / (this.#classes.sizes[index] as number));
    if (++state.pressure < START_CHUNKS * perChunk) return false;
    state.pressure = 0;
    return true;
  }

  /** A slot outside all queues that holds `length` bytes. */
  #claim(length: number): number {
    const wanted = this.#classes.classOf(length);
    let index = wanted;
    if ((this.#states[wanted] as ClassState).slots === 0 && !this.hasRoom) {
      // Prefer a slot that is one or two classes larger to stealing a chunk for a rare size.
      for (let i = wanted + 1; i <= wanted + 2 && i < this.#states.length; i++) {
        if ((this.#states[i] as ClassState).slots > 0) {
          index = i;
          break;
        }
      }
    }
    const state = this.#states[index] as ClassState;
    if (state.free === NONE && this.hasRoom) this.#addChunk(index);
    if (state.free === NONE) this.#maybeSteal(index, state);
    if (state.free === NONE) {
      state.pressure++;
      this.#evict(state);
    }
    const slot = state.free;
    state.free = this.#next[slot] as number;
    return slot;
  }

  #addChunk(index: number): void {
    this.#growChunks();
    this.#cut(this.#chunks.length - 1, index);
  }

  #growChunks(): void {
    const count = this.#chunks.length;
    if (count <= FIRST_CHUNKS) this.#growSlots(count < FIRST_CHUNKS ? count + 1 : this.chunksMax);
    const chunk = this.#source.take();
    this.#chunks.push(chunk);
    this.#views.push(viewOf(chunk));
  }

  #growSlots(chunks: number): void {
    const slots = Math.min(chunks, this.chunksMax) * this.#slotsPerChunk;
    const filled = <T extends Uint8Array | Uint32Array | Int32Array>(array: T, old: T): T => {
      array.set(old);
      return array;
    };
    this.#state = filled<Uint8Array>(new Uint8Array(slots), this.#state);
    this.#cachedTable = filled<Uint32Array>(new Uint32Array(slots), this.#cachedTable);
    this.#item = filled<Uint32Array>(new Uint32Array(slots), this.#item);
    this.#length = filled<Uint32Array>(new Uint32Array(slots), this.#length);
    this.#next = filled<Int32Array>(new Int32Array(slots), this.#next);
    this.#previous = filled<Int32Array>(new Int32Array(slots), this.#previous);
  }

  /** Cuts an empty chunk into free slots of a class. */
  #cut(chunk: number, index: number): void {
    const size = this.#classes.sizes[index] as number;
    const state = this.#states[index] as ClassState;
    const first = chunk << this.#slotShift;
    const count = Math.floor(this.chunkBytes / size);
    this.#chunkClass[chunk] = index;
    this.#chunkSlotBytes[chunk] = size;
    for (let slot = first + count - 1; slot >= first; slot--) {
      this.#state[slot] = 0;
      this.#next[slot] = state.free;
      state.free = slot;
    }
    state.slots += count;
  }

  /**
   * Steals a chunk of another class if this class has none, or if that chunk is empty or has fewer hits than this
   * class's own. Sampling a chunk also ages it, because a class without inserts never ages its own blocks. A class
   * without hits, as during a scan, neither steals nor ages chunks, unless point reads have shown that more memory
   * would bring it hits.
   */
  #maybeSteal(index: number, state: ClassState): void {
    const perChunk = Math.floor(this.chunkBytes / (this.#classes.sizes[index] as number));
    if (state.slots > 0 && state.pressure < perChunk) return;
    state.pressure = 0;
    let victim = this.#findEmpty(index);
    if (victim === NONE) {
      const mustGrow = state.slots === 0 || this.#preference.grantChunk();
      const ownUse = mustGrow ? Number.MAX_SAFE_INTEGER : this.#useOfClass(index);
      if (ownUse > 0) victim = this.#findLessUsed(index, ownUse);
    }
    if (victim === NONE) return;
    this.#empty(victim);
    this.#cut(victim, index);
    this.#chunksMoved++;
  }

  /** A chunk of another class with nothing in it. */
  #findEmpty(index: number): number {
    for (let chunk = 0; chunk < this.#chunks.length; chunk++) {
      const cachedTable = this.#chunkClass[chunk];
      if (this.#chunkUsed[chunk] === 0 && cachedTable !== index && cachedTable !== ROWS) return chunk;
    }
    return NONE;
  }

  /** The most used of some chunks of a class. */
  #useOfClass(index: number): number {
    let use = 0;
    let samples = 0;
    for (let i = 0; i < this.#chunks.length && samples < STEAL_SAMPLES; i++) {
      const chunk = this.#stealHand++ % this.#chunks.length;
      if (this.#chunkClass[chunk] !== index) continue;
      samples++;
      use = Math.max(use, this.#useOf(chunk, 0));
    }
    return use;
  }

  /** The least used of some chunks of other classes when its use is below half of `ownUse`; ages them. */
  #findLessUsed(index: number, ownUse: number): number {
    let victim = NONE;
    let victimUse = ownUse / 2;
    let samples = 0;
    for (let i = 0; i < this.#chunks.length && samples < STEAL_SAMPLES; i++) {
      const chunk = this.#stealHand++ % this.#chunks.length;
      if (this.#chunkClass[chunk] === index) continue;
      samples++;
      const use = this.#useOf(chunk, 1);
      if (use >= victimUse) continue;
      victim = chunk;
      victimUse = use;
    }
    return victim;
  }

  /** Recent hits of a chunk's slots, weighted by their size; then takes `aging` from each. */
  #useOf(chunk: number, aging: number): number {
    if (this.#chunkClass[chunk] === ROWS) return this.rows.useOf(chunk);
    const first = chunk << this.#slotShift;
    const size = this.#chunkSlotBytes[chunk] as number;
    const end = first + Math.floor(this.chunkBytes / size);
    let hits = 0;
    for (let slot = first; slot < end; slot++) {
      const state = this.#state[slot] as number;
      if ((state & HITS) === 0) continue;
      hits += (state & HITS) * ((state & DENSE) === 0 ? 1 : DENSE_WORTH);
      this.#state[slot] = state - aging;
    }
    return hits * size;
  }

  /** Evicts everything in a chunk and takes its slots out of their class. */
  #empty(chunk: number): void {
    if (this.#chunkClass[chunk] === ROWS) {
      this.rows.giveBack(chunk);
      return;
    }
    const first = chunk << this.#slotShift;
    const count = Math.floor(this.chunkBytes / (this.#chunkSlotBytes[chunk] as number));
    const state = this.#states[this.#chunkClass[chunk] as number] as ClassState;
    for (let slot = first; slot < first + count; slot++) {
      if (((this.#state[slot] as number) & USED) === 0) continue;
      this.#evictions++;
      this.release(slot);
    }
    let kept = NONE;
    for (let slot = state.free; slot !== NONE;) {
      const next = this.#next[slot] as number;
      if (slot >>> this.#slotShift !== chunk) {
        this.#next[slot] = kept;
        kept = slot;
      }
      slot = next;
    }
    state.free = kept;
    state.slots -= count;
  }

  /** Frees one slot of a class by S3-FIFO. Requires one in use. */
  #evict(state: ClassState): void {
    for (let step = 0; ; step++) {
      const isSmall = state.mainTail === NONE || (state.smallTail !== NONE && state.smallCount * 10 > state.slots);
      const slot = isSmall ? state.smallTail : state.mainTail;
      const bits = this.#state[slot] as number;
      const isKept = (bits & HITS) >= (isSmall ? PROMOTION_HITS : 1);
      if (!isKept || step >= EVICTION_STEPS_MAX) {
        if (isSmall) this.#ghosts.add(this.#fingerprintOf(slot));
        this.#evictions++;
        this.release(slot);
        return;
      }
      this.#unlink(slot);
      this.#state[slot] = isSmall ? (bits & ~HITS) | MAIN : bits - 1;
      this.#push(slot);
    }
  }

  #fingerprintOf(slot: number): number {
    return fingerprint(this.#cachedTable[slot] as number, this.#item[slot] as number);
  }

  /** Takes a slot out of its queue and its table's list. */
  #detach(slot: number): void {
    assert(((this.#state[slot] as number) & USED) !== 0, 'block cache: slot is not in use');
    this.#unlink(slot);
    this.#usedBytes -= this.#length[slot] as number;
    (this.#chunkUsed[slot >>> this.#slotShift] as number)--;
    const cachedTable = this.#cachedTables[this.#cachedTable[slot] as number] as CachedTable;
    cachedTable.slots[this.#item[slot] as number] = NONE;
    if (INVARIANTS) {
      const start = this.startOf(slot);
      this.bytesOf(slot).fill(0xdb, start, start + (this.#length[slot] as number));
    }
  }

  /** Puts a slot at the head of the queue its state names. */
  #push(slot: number): void {
    const state = this.#states[this.#chunkClass[slot >>> this.#slotShift] as number] as ClassState;
    const isMain = ((this.#state[slot] as number) & MAIN) !== 0;
    const head = isMain ? state.mainHead : state.smallHead;
    this.#previous[slot] = NONE;
    this.#next[slot] = head;
    if (head !== NONE) this.#previous[head] = slot;
    if (isMain) {
      state.mainHead = slot;
      if (head === NONE) state.mainTail = slot;
    } else {
      state.smallHead = slot;
      if (head === NONE) state.smallTail = slot;
      state.smallCount++;
    }
  }

  #unlink(slot: number): void {
    const state = this.#states[this.#chunkClass[slot >>> this.#slotShift] as number] as ClassState;
    const isMain = ((this.#state[slot] as number) & MAIN) !== 0;
    const next = this.#next[slot] as number;
    const previous = this.#previous[slot] as number;
    if (next !== NONE) this.#previous[next] = previous;
    else if (isMain) state.mainTail = previous;
    else state.smallTail = previous;
    if (previous !== NONE) this.#next[previous] = next;
    else if (isMain) state.mainHead = next;
    else state.smallHead = next;
    if (!isMain) state.smallCount--;
  }
}
