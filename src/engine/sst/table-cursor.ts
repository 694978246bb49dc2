/**
 * A bidirectional cursor over all entries of one table, in internal order. Forward scans use tree/flat-source.ts
 * instead.
 *
 * The cursor exposes only private memory. It copies a cached block (0.1 us for 4 KiB), so that no eviction can change a
 * key or value before the next move.
 *
 * Uncached blocks are read with readahead: `expectedBytes` if that is known, otherwise 16 KiB, doubling with each
 * further read in the same direction, up to `readaheadBytes`. Cached blocks are skipped unless a few of them lie
 * between uncached ones. Only the first 64 KiB after a seek enter the cache, so short scans of hot ranges are cached
 * and long scans evict little.
 *
 * A seek target must not lie in the cursor's own keyBytes, which the search overwrites. The cursor pins the table's
 * index until it is closed, even if the table drops the index meanwhile.
 */

import { copyBytes, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { KIB } from '../../base/limits.js';
import type { BlockCache } from '../cache/block-cache.js';
import type { CachedTable } from '../cache/cached-table.js';
import { CODEC_NONE } from '../compression/codec.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { BlockCursor } from './block-cursor.js';
import type { BlockIndex } from './block-index.js';
import { BLOCK_TRAILER_BYTES } from './format.js';
import type { TableFile } from './table-file.js';

export interface TableCursorOptions {
  /** Largest read ahead, bytes; 0 reads block by block. */
  readonly readaheadBytes?: number;
  /**
   * A readahead hint: about how many bytes will be read after a seek. Infinity means the rest of the table. Default:
   * unknown.
   */
  readonly expectedBytes?: number | undefined;
  /** Whether blocks read at the start of a scan enter the cache. */
  readonly fillCache?: boolean;
}

/** The index of a table, held on behalf of a cursor. */
export interface HeldIndex {
  readonly blocks: BlockIndex;
  /** Called once, when the cursor needs it no more. */
  release(): void;
}

const READAHEAD_BYTES_DEFAULT = 256 * KIB;
const READAHEAD_BYTES_FIRST = 16 * KIB;
const NO_READ = -1;
/** A read spans up to this many cached blocks between uncached ones, which is cheaper than a second read call. */
const GAP_BLOCKS_MAX = 2;
/** Bytes read since a seek that may enter the cache. */
const FILL_BYTES_MAX = 64 * KIB;

export class TableCursor extends BlockCursor implements EntryCursor {
  readonly #file: TableFile;
  readonly #held: HeldIndex;
  readonly #index: BlockIndex;
  readonly #cache: BlockCache;
  readonly #cachedTable: CachedTable;
  readonly #readaheadMax: number;
  readonly #expectedBytes: number;
  readonly #fillCache: boolean;
  /** Current block; nothing is read before the first move. */
  #block = -1;
  /** Stored blocks [windowFirst, windowEnd) lie in #buffer. */
  #windowFirst = 0;
  #windowEnd = 0;
  #buffer = EMPTY_BYTES;
  /** Payload of a compressed block, or the copy of a cached one. */
  #restored = EMPTY_BYTES;
  /** Size of the last read; NO_READ: none since the seek. */
  #readBytes = NO_READ;
  #bytesSinceSeek = 0;
  /** The first block since the seek. */
  #seekBlock = -1;
  /** The block and the offset in it at which the last backward move has ended. That entry is the newest of its key. */
  #newestBlock = -1;
  #newestAt = 0;
  /**
   * The block and the offset of the oldest entry of the key that the last backward move has reached. They stay correct
   * after a seek.
   */
  #oldestBlock = -1;
  #oldestAt = 0;
  #isClosed = false;

  /** Made by TableReader.newCursor. */
  constructor(
    file: TableFile,
    held: HeldIndex,
    cache: BlockCache,
    cachedTable: CachedTable,
    seqBase: number,
    options: TableCursorOptions,
  ) {
    super(seqBase);
    this.#file = file;
    this.#held = held;
    this.#index = held.blocks;
    this.#cache = cache;
    this.#cachedTable = cachedTable;
    this.#readaheadMax = options.readaheadBytes ?? READAHEAD_BYTES_DEFAULT;
    this.#expectedBytes = options.expectedBytes ?? 0;
    this.#fillCache = options.fillCache ?? true;
  }

  /** Number of the data block that holds the current entry. Requires valid. */
  get block(): number {
    return this.#block;
  }

  /** The file offset of the current block. */
  get blockOffset(): number {
    return this.#index.offsets[this.#block] as number;
  }

  seek(key: Uint8Array, start: number, length: number): void {
    this.#restartReadahead();
    const block = this.#index.find(key, start, length);
    this.valid = false;
    if (block === this.#index.count) return;
    this.#enter(block, true);
    if (this.seekInBlock(key, start, length)) this.valid = true;
    else this.#enterNext();
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    this.#restartReadahead();
    const block = this.#index.find(key, start, length);
    if (block === this.#index.count) {
      this.last();
      return;
    }
    this.valid = false;
    this.#enter(block, false);
    if (!this.seekInBlock(key, start, length)) this.lastInBlock();
    else if (!this.prevInBlock() && !this.#enterPrevious()) return;
    this.#showNewest();
  }

  first(): void {
    this.#restartReadahead();
    this.#block = -1;
    this.#enterNext();
  }

  last(): void {
    this.#restartReadahead();
    this.#block = this.#index.count;
    this.valid = false;
    if (this.#enterPrevious()) this.#showNewest();
  }

  next(): void {
    if (!this.parseEntry()) this.#enterNext();
  }

  prev(): void {
    this.valid = false;
    if (this.#block !== this.#newestBlock || this.entryAt - this.blockStart !== this.#newestAt) this.#seekOwnKey();
    if (this.prevInBlock() || this.#enterPrevious()) this.#showNewest();
  }

  /** To the first entry of the next key: skips older versions of the current one. Requires valid. */
  nextKey(): void {
    if (!this.nextKeyInBlock()) this.#enterNextKey();
  }

  isAtOldest(): boolean {
    return this.#block === this.#oldestBlock && this.entryAt - this.blockStart === this.#oldestAt;
  }

  close(): void {
    this.valid = false;
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#held.release();
    this.#cache.buffers.give(this.#buffer);
    this.#cache.buffers.give(this.#restored);
    this.#buffer = EMPTY_BYTES;
    this.#restored = EMPTY_BYTES;
    this.valueBytes = EMPTY_BYTES;
    this.#windowEnd = 0;
  }

  protected damaged(what: string): never {
    this.valid = false;
    throw this.#file.corruption(what, this.#index.offsets[this.#block] ?? 0);
  }

  #restartReadahead(): void {
    this.#readBytes = NO_READ;
    this.#bytesSinceSeek = 0;
    this.#seekBlock = -1;
  }

  #enterNext(): void {
    this.valid = false;
    if (this.#block + 1 >= this.#index.count) return;
    this.#enter(this.#block + 1, true);
    if (!this.parseEntry()) this.damaged('data block is empty');
    this.valid = true;
  }

  /** From the end of a block to the first entry of the next key. */
  #enterNextKey(): void {
    const { continues } = this.#index;
    while (continues[this.#block] === 1) {
      const key = this.keyBytes.slice(0, this.keyLength);
      this.#skipBlocksOf(key);
      if (continues[this.#block] !== 1) break;
      this.#enterNext();
      if (!this.valid || this.nextKeyInBlock()) return;
    }
    this.#enterNext();
  }

  /** Moves to the last entry of the previous block, and returns false if there is none. */
  #enterPrevious(): boolean {
    if (this.#block <= 0) return false;
    this.#enter(this.#block - 1, false);
    this.lastInBlock();
    return true;
  }

  /** Ends a backward move, which has arrived at the oldest entry of a key, at the newest entry of that key. */
  #showNewest(): void {
    this.#oldestBlock = this.#block;
    this.#oldestAt = this.entryAt - this.blockStart;
    const isFirstInBlock = this.entryAt === this.entriesStart;
    const mayHaveNewer = isFirstInBlock
      ? this.#block > 0 && this.#index.continues[this.#block - 1] === 1
      : this.isSameKey || this.isAtRestart;
    if (mayHaveNewer) this.#seekOwnKey();
    this.#newestBlock = this.#block;
    this.#newestAt = this.entryAt - this.blockStart;
    this.valid = true;
  }

  /** Moves to the newest entry of the current key. Blocks that hold only older versions are not read. */
  #seekOwnKey(): void {
    const key = this.keyBytes.slice(0, this.keyLength);
    const mayBeginEarlier = this.#block > 0 && this.#index.continues[this.#block - 1] === 1;
    const block = mayBeginEarlier ? this.#index.find(key, 0, key.length) : this.#block;
    if (block > this.#block) this.damaged('data block does not match the index');
    if (block < this.#block) this.#enter(block, false);
    if (!this.seekInBlock(key, 0, key.length)) this.damaged('data block does not match the index');
  }

  /** Moves #block over blocks that hold nothing but versions of the key that ends it. */
  #skipBlocksOf(key: Uint8Array): void {
    const index = this.#index;
    while (this.#block + 1 < index.count && index.isSeparator(this.#block + 1, key, 0, key.length)) {
      this.#block++;
      // The cursor is at the end of its block, so the next move continues after #block.
    }
  }

  /** Makes a block current, before its first entry. */
  #enter(block: number, isForward: boolean): void {
    this.#block = block;
    if (this.#seekBlock === -1) this.#seekBlock = block;
    const slot = this.#cachedTable.id === -1 ? -1 : (this.#cachedTable.slots[block] as number);
    if (slot >= 0) {
      this.#enterCached(slot);
      return;
    }
    if (block < this.#windowFirst || block >= this.#windowEnd) {
      this.#cache.countMiss(this.#cachedTable.levelClass);
      this.#readWindow(block, isForward);
    }
    this.#enterStored(block);
  }

  #enterCached(slot: number): void {
    const cache = this.#cache;
    cache.touch(slot, this.#cachedTable.levelClass);
    const length = cache.lengthOf(slot);
    const start = cache.startOf(slot);
    this.#takeRestored(length);
    copyBytes(cache.bytesOf(slot), start, this.#restored, 0, length);
    this.openBlock(this.#restored, 0, length);
  }

  /** Reads `block` and as many neighbours in the direction of travel as the readahead allows. */
  #readWindow(block: number, isForward: boolean): void {
    const { offsets } = this.#index;
    this.#readBytes = Math.min(this.#bytesToRead(block, isForward), this.#readaheadMax);
    const first = isForward ? block : this.#firstToRead(block);
    const end = isForward ? this.#endToRead(block) : block + 1;
    const offset = offsets[first] as number;
    const length = (offsets[end] as number) - offset;
    this.#windowEnd = 0;
    this.#takeBuffer(length);
    this.#file.read(this.#buffer, 0, length, offset);
    this.#bytesSinceSeek += length;
    this.#cache.buffers.countRead(end - first);
    this.#windowFirst = first;
    this.#windowEnd = end;
  }

  /**
   * Returns the size of the next read: the rest of the expected bytes, rounded up to a block, and after those the
   * doubling readahead.
   */
  #bytesToRead(block: number, isForward: boolean): number {
    const { offsets } = this.#index;
    const start = offsets[block] as number;
    const end = offsets[block + 1] as number;
    const passed = isForward
      ? start - (offsets[this.#seekBlock] as number)
      : (offsets[this.#seekBlock + 1] as number) - end;
    const left = this.#expectedBytes - passed;
    if (left > 0) return this.#roundUp(block, left, isForward);
    if (this.#readBytes === NO_READ) return READAHEAD_BYTES_FIRST;
    return Math.max(READAHEAD_BYTES_FIRST, 2 * this.#readBytes);
  }

  /** Rounds `bytes` up to whole blocks, counted from `block` in the direction of travel. */
  #roundUp(block: number, bytes: number, isForward: boolean): number {
    const { offsets, count } = this.#index;
    const from = offsets[isForward ? block : block + 1] as number;
    const most = Math.min(bytes, this.#readaheadMax);
    let at = block;
    if (isForward) {
      while (at + 1 < count && (offsets[at + 1] as number) - from < most) at++;
      return (offsets[at + 1] as number) - from;
    }
    while (at > 0 && from - (offsets[at] as number) < most) at--;
    return from - (offsets[at] as number);
  }

  /** Returns the exclusive end block of a forward read that starts at `block`. */
  #endToRead(block: number): number {
    const { offsets, count } = this.#index;
    const limit = (offsets[block] as number) + this.#readBytes;
    let end = block + 1;
    for (let at = end; at < count && (offsets[at + 1] as number) <= limit; at++) {
      if (!this.#isCached(at)) end = at + 1;
      else if (at - end >= GAP_BLOCKS_MAX) break;
    }
    return end;
  }

  /** Returns the first block of a backward read that ends at `block`. */
  #firstToRead(block: number): number {
    const { offsets } = this.#index;
    const limit = (offsets[block + 1] as number) - this.#readBytes;
    let first = block;
    for (let at = block - 1; at >= 0 && (offsets[at] as number) >= limit; at--) {
      if (!this.#isCached(at)) first = at;
      else if (first - at > GAP_BLOCKS_MAX) break;
    }
    return first;
  }

  #isCached(block: number): boolean {
    return this.#cachedTable.id !== -1 && (this.#cachedTable.slots[block] as number) >= 0;
  }

  /** Enters a block of the window: verifies it, decompresses it if needed, and caches it at the start of a scan. */
  #enterStored(block: number): void {
    const { offsets } = this.#index;
    const offset = offsets[block] as number;
    const size = (offsets[block + 1] as number) - offset;
    const start = offset - (offsets[this.#windowFirst] as number);
    const codec = this.#file.check(this.#buffer, start, size, offset);
    if (codec === CODEC_NONE) {
      this.openBlock(this.#buffer, start, size - BLOCK_TRAILER_BYTES);
    } else {
      const length = this.#file.payloadLength(codec, this.#buffer, start, size, offset);
      this.#takeRestored(length);
      this.#file.restore(codec, this.#buffer, start, size, offset, this.#restored, 0, length);
      this.openBlock(this.#restored, 0, length);
    }
    if (this.#fillCache && this.#bytesSinceSeek <= FILL_BYTES_MAX) this.#fill(block);
  }

  #fill(block: number): void {
    const cachedTable = this.#cachedTable;
    if (cachedTable.id === -1 || (cachedTable.slots[block] as number) >= 0) return;
    const cache = this.#cache;
    const slot = cache.hasRoom
      ? cache.reserve(cachedTable, block, this.blockLength)
      : cache.reserveAgain(cachedTable, block, this.blockLength);
    if (slot < 0) return;
    const payload = this.valueBytes.subarray(this.blockStart, this.blockStart + this.blockLength);
    cache.bytesOf(slot).set(payload, cache.startOf(slot));
  }

  /** Makes room for `length` bytes in #buffer; what was there is lost. */
  #takeBuffer(length: number): void {
    if (this.#buffer.length >= length) return;
    this.#cache.buffers.give(this.#buffer);
    this.#buffer = this.#cache.buffers.take(length);
  }

  /** Makes room for a payload in #restored. */
  #takeRestored(length: number): void {
    if (this.#restored.length >= length) return;
    this.#cache.buffers.give(this.#restored);
    this.#restored = this.#cache.buffers.take(length);
  }
}
