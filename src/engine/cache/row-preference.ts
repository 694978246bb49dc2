/**
 * Decides whether point reads make better use of memory with rows or with blocks, by comparing the hits per chunk of both in the same
 * period. Under skewed reads, rows get many more. Under uniform reads, blocks get about as many and hold the same data in less memory.
 * A cache with both then stores much of its data twice, so rows must be clearly better.
 */
import type { RowCache } from './row-cache.js';

/** A period lasts for this many lookups in tables. */
const PERIOD_LOOKUPS = 1024;
/** Rows are preferred if a chunk of them gets at least this many times the hits of a chunk of blocks. */
const ADVANTAGE_MIN = 2;

export class RowPreference {
  #prefersRows = false;
  /** The counts of the current period, and the early hits of the rows before it. */
  #lookups = 0;
  #blockHits = 0;
  #earlyHitsBefore = 0;

  /** Counts a lookup in a table that has cached its row, and returns true if rows are preferred. `chunks` includes those of the rows. */
  count(
    isBlockHit: boolean,
    rows: Pick<RowCache, 'earlyHits' | 'chunkCount'>,
    chunks: number,
  ): boolean {
    if (isBlockHit) this.#blockHits++;
    if (++this.#lookups < PERIOD_LOOKUPS) return this.#prefersRows;
    const rowHits = rows.earlyHits - this.#earlyHitsBefore;
    const blockChunks = chunks - rows.chunkCount;
    this.#prefersRows = rowHits * blockChunks >= ADVANTAGE_MIN * this.#blockHits * rows.chunkCount;
    this.#lookups = this.#blockHits = 0;
    this.#earlyHitsBefore = rows.earlyHits;
    return this.#prefersRows;
  }
}
