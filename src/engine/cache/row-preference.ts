/**
 * Decides whether point reads make better use of memory with rows or with blocks. It compares the hits per chunk of
 * three things in the same period: the rows, the cached blocks, and the blocks that a larger cache would have kept.
 *
 * Rows are the usual choice, because a hit on a row saves more work. Under skewed reads, they also get many more hits.
 * Blocks are better in two cases:
 *
 * - The blocks nearly fit and the reads are uniform. The same data would not fit as rows, and a cache of both would
 *   store it twice.
 * - Blocks get clearly more hits, because the reads go to neighbouring keys, or because the rows are tiny.
 */

import { KIB } from '../../base/limits.js';
import { GhostList } from './ghost-list.js';
import type { RowCache } from './row-cache.js';

/** A period lasts for this many counted lookups. */
const PERIOD_LOOKUPS = 1024;
/** The reads are skewed if a chunk of rows gets this many times the hits of a chunk of cached blocks. */
const SKEW_MIN = 2;
/** The blocks nearly fit if they serve this share of the lookups. */
const FITTING_SHARE = 0.6;
/** Blocks need more memory if a further chunk of them would get this many times the hits of a chunk of rows. */
const DEMAND_MIN = 1.5;
/**
 * One missed block is remembered for this many bytes of the cache. With blocks of 8 KiB, they would fill half of it.
 */
const BYTES_PER_GHOST = 16 * KIB;
/** `repeatedMisses` follows one block in this many, so that its list of ghosts reaches this many times as far back. */
const SAMPLE_PERIOD = 16;

export class RowPreference {
  /** If true, a lookup that caches its row does not count as a use of its block. */
  prefersRows = false;
  /** If true, rows may take only their first chunk from blocks. */
  needsBlocks = false;
  /** See `BlockCacheStats.repeatedMisses`. */
  repeatedMisses = 0;
  /**
   * The blocks of the last few misses. Gets in key order miss each block twice in short order, whatever the size of the
   * cache.
   */
  readonly #justMissed = new GhostList(16);
  #mayGrant = false;
  readonly #rows: Pick<RowCache, 'earlyHits' | 'chunkCount'>;
  readonly #chunkBytes: number;
  /** The blocks that the latest lookups have missed. */
  readonly #missed: GhostList;
  /** The sampled blocks that lookups have missed. */
  readonly #sampled: GhostList;
  /** The lookups of the current period, and those among them that have hit a cached block. */
  #lookups = 0;
  #blockHits = 0;
  /** The hits per chunk that the missed blocks would have had in this period. */
  #demand = 0;
  /** The value of `earlyHits` when the period began. */
  #earlyHitsBefore = 0;

  constructor(rows: RowCache, budgetBytes: number, chunkBytes: number) {
    this.#rows = rows;
    this.#chunkBytes = chunkBytes;
    this.#missed = new GhostList(budgetBytes / BYTES_PER_GHOST);
    this.#sampled = new GhostList(budgetBytes / BYTES_PER_GHOST);
  }

  /**
   * Counts a lookup that has found its row in a cached block. `chunks` is the number of all chunks, including those of
   * the rows.
   */
  countHit(chunks: number): void {
    this.#blockHits++;
    if (++this.#lookups === PERIOD_LOOKUPS) this.#decide(chunks);
  }

  /** Like `countHit`, for a lookup that has read the block with this fingerprint and size from its file. */
  countMiss(chunks: number, print: number, blockBytes: number, isFull: boolean): void {
    const missed = this.#missed;
    const isImmediate = this.#justMissed.take(print);
    this.#justMissed.add(print);
    if (missed.take(print)) this.#demand += this.#chunkBytes / (missed.capacity * blockBytes);
    missed.add(print);
    // The lowest bit of a fingerprint is always set.
    if ((print >>> 1) % SAMPLE_PERIOD === 0) {
      if (this.#sampled.take(print) && isFull && !isImmediate) this.repeatedMisses += SAMPLE_PERIOD;
      this.#sampled.add(print);
    }
    if (++this.#lookups === PERIOD_LOOKUPS) this.#decide(chunks);
  }

  /**
   * Returns true, at most once in a period, if blocks may take a chunk although they have too little memory to get any
   * hits now.
   */
  grantChunk(): boolean {
    const isGranted = this.#mayGrant;
    this.#mayGrant = false;
    return isGranted;
  }

  #decide(chunks: number): void {
    const { earlyHits, chunkCount } = this.#rows;
    const perRowChunk = (earlyHits - this.#earlyHitsBefore) / chunkCount;
    const isSkewed = perRowChunk * (chunks - chunkCount) > SKEW_MIN * this.#blockHits;
    const isFitting = this.#blockHits >= FITTING_SHARE * PERIOD_LOOKUPS;
    const hasDemand = this.#demand > DEMAND_MIN * perRowChunk;
    this.prefersRows = !hasDemand && (isSkewed || !isFitting);
    this.needsBlocks = this.#mayGrant = hasDemand && chunkCount > 1;
    this.#lookups = this.#blockHits = this.#demand = 0;
    this.#earlyHitsBefore = earlyHits;
  }
}
