/**
 * The hash index of a resident table. It maps the hash of a key to the block and restart point where the search for
 * that key starts, which replaces two binary searches. It exists only in memory.
 *
 *   page    32 buckets, in one slot of the block cache
 *   bucket  8 words, filled from the front; a full bucket replaces one
 *   word    tag | block | restart point + 1 (6 bits); 0 is empty
 *
 * The high bits of the hash choose the bucket, and its low bits are the tag. The tag has the bits that the block number
 * leaves, which are 12 in a table of 64 MiB. At a load of 0.7, a key takes 5.7 bytes.
 *
 * The first lookup of a key adds it, so the index needs no build, neither after an open nor after a compaction. Its
 * answers are only hints: a key may be missing, the cache may evict a page, and two keys may have the same tag. Every
 * word does name a real restart point.
 */

import type { BlockCache } from '../cache/block-cache.js';
import { CachedTable } from '../cache/cached-table.js';
import { SLOT_BYTES_MIN } from '../cache/size-classes.js';

const WORD_BYTES = 4;
const WAYS = 8;
const BUCKET_BYTES = WAYS * WORD_BYTES;
/** A page fills a slot of the smallest size exactly. */
const PAGE_BYTES = SLOT_BYTES_MIN;
const PAGE_BUCKETS = PAGE_BYTES / BUCKET_BYTES;
const LOAD = 0.7;
const RESTART_BITS = 6;
const RESTART_MASK = (1 << RESTART_BITS) - 1;
const TWO_32 = 4_294_967_296;

/** The result of `find` for a key that the index does not know. */
export const NO_PLACE = 0;

export function blockOfPlace(place: number): number {
  return place >>> RESTART_BITS;
}

export function restartOfPlace(place: number): number {
  return (place & RESTART_MASK) - 1;
}

/** The memory of the complete index of a table with this many entries. */
export function hashIndexBytes(entries: number): number {
  return Math.max(1, Math.ceil(entries / (LOAD * WAYS * PAGE_BUCKETS))) * PAGE_BYTES;
}

export class HashIndex {
  readonly #cache: BlockCache;
  readonly #pages = new CachedTable(1, true);
  readonly #buckets: number;
  /** The bits of a word below the tag. */
  readonly #placeBits: number;

  /** Requires fewer than 2^25 blocks. The caller must close the index. */
  constructor(cache: BlockCache, entries: number, blockCount: number) {
    const pages = hashIndexBytes(entries) / PAGE_BYTES;
    this.#cache = cache;
    this.#buckets = pages * PAGE_BUCKETS;
    this.#placeBits = RESTART_BITS + 32 - Math.clz32(blockCount);
    cache.attach(this.#pages, pages);
  }

  /**
   * Returns the place of a key, or NO_PLACE. If the key's page is missing, this creates it, which may evict blocks and
   * rows.
   */
  find(hash: number): number {
    const cache = this.#cache;
    const bucket = this.#bucketOf(hash);
    const page = (bucket / PAGE_BUCKETS) | 0;
    const slot = this.#pages.slots[page] as number;
    if (slot < 0) {
      this.#addPage(page);
      return NO_PLACE;
    }
    cache.keep(slot);
    const word = cache.viewOf(slot).getInt32(this.#wordOf(slot, bucket, hash), true);
    const place = word ^ (hash << this.#placeBits);
    return word !== 0 && place >>> this.#placeBits === 0 ? place : NO_PLACE;
  }

  /** Records the place of a key, if its page exists. This evicts nothing, so the caller may hold borrowed bytes. */
  add(hash: number, block: number, restart: number): void {
    const bucket = this.#bucketOf(hash);
    const slot = this.#pages.slots[(bucket / PAGE_BUCKETS) | 0] as number;
    if (slot < 0 || restart >= RESTART_MASK) return;
    const word = (hash << this.#placeBits) | (block << RESTART_BITS) | (restart + 1);
    this.#cache.viewOf(slot).setInt32(this.#wordOf(slot, bucket, hash), word, true);
  }

  /** Frees the pages. Idempotent. */
  close(): void {
    this.#cache.drop(this.#pages);
  }

  #bucketOf(hash: number): number {
    return Math.floor((hash / TWO_32) * this.#buckets);
  }

  /** Returns the offset in the chunk of the word with the key's tag, or else of the word that the key would take. */
  #wordOf(slot: number, bucket: number, hash: number): number {
    const view = this.#cache.viewOf(slot);
    const start = this.#cache.startOf(slot) + (bucket % PAGE_BUCKETS) * BUCKET_BYTES;
    const placeBits = this.#placeBits;
    const tag = hash << placeBits;
    for (let at = start; at < start + BUCKET_BYTES; at += WORD_BYTES) {
      const word = view.getInt32(at, true);
      if (word === 0 || (word ^ tag) >>> placeBits === 0) return at;
    }
    return start + (hash & (WAYS - 1)) * WORD_BYTES;
  }

  #addPage(page: number): void {
    const cache = this.#cache;
    const slot = cache.reserve(this.#pages, page, PAGE_BYTES);
    if (slot < 0) return;
    const start = cache.startOf(slot);
    cache.bytesOf(slot).fill(0, start, start + PAGE_BYTES);
  }
}
