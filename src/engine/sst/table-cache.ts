/**
 * The index cache of one database. It enters the indexes and filters of the open tables into a pool (index-pool.ts),
 * counts what they take, and reports when the pool is too small. File handles stay open when an index is evicted.
 *
 * The cache belongs to one thread. The caller opens and closes the readers, adding each after opening and removing it
 * before closing.
 */

import { assert } from '../../base/assert.js';
import { indexCacheBytesFor } from '../../base/default-sizes.js';
import type { Env } from '../../base/env.js';
import { IndexPool, roundUp } from './index-pool.js';
import type { IndexBudget, TableReader } from './table-reader.js';

/** Plain data for metrics. */
export interface TableCacheStats {
  readonly tables: number;
  readonly indexBytes: number;
  /** The size of the cache, which other databases of the thread may share. */
  readonly indexBytesMax: number;
  /** Memory kept for the next index; with indexBytes at most indexBytesMax. */
  readonly freeBytes: number;
  /** Loads since the start, first ones and repeated ones. */
  readonly indexLoads: number;
  /** Indexes dropped to make room or with their table. */
  readonly indexDrops: number;
  /**
   * An estimate of the memory that the indexes and filters of all tables would take, including those of databases that
   * share the cache.
   */
  readonly neededBytes?: number;
  /** Loads of an index that had been evicted. */
  readonly indexReloads?: number;
  /** Lookups in a table whose filter was not in memory. */
  readonly unfilteredLookups?: number;
  /**
   * True if reloads or unfiltered lookups have been frequent at some time in the last ten minutes, and the cache is
   * below its need.
   */
  readonly isTooSmall?: boolean;
}

/** Where a cache reports that it is too small. */
interface Reporting {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly workdir: string;
}

/** A reload costs about as much as this many unfiltered lookups. */
const RELOAD_COST = 50;
/**
 * The cache is too small if the cost of its misses, in unfiltered lookups, reaches SHORTAGE_COST within SHORTAGE_MS.
 */
const SHORTAGE_COST = 1000;
const SHORTAGE_MS = 60_000;
/** The cache counts as too small for this long afterwards. */
const TOO_SMALL_MS = 600_000;

/** Returns the index cache for a database. If `given` has no size, the cache uses the pool of the thread. */
export function tableCacheFor(
  env: Env,
  workdir: string,
  options: { readonly indexCacheBytes: number },
  given: { readonly indexCacheBytes?: number | undefined },
): TableCache {
  const memory = given.indexCacheBytes === undefined ? env.threadMemory : undefined;
  const pool = memory?.shared(IndexPool, indexCacheBytesFor);
  return new TableCache(pool ?? options.indexCacheBytes, { env, workdir });
}

export class TableCache implements IndexBudget {
  readonly #pool: IndexPool;
  readonly #reporting: Reporting | undefined;
  #tables = 0;
  #indexBytes = 0;
  #loads = 0;
  #drops = 0;
  #reloads = 0;
  #unfiltered = 0;
  /** The cost of the misses since `#costSinceMs`. */
  #cost = 0;
  #costSinceMs = 0;
  #tooSmallUntilMs = Number.NEGATIVE_INFINITY;

  /** `pool` is a shared pool, or the size in bytes of a private one. */
  constructor(pool: IndexPool | number, reporting?: Reporting) {
    this.#pool = typeof pool === 'number' ? new IndexPool(pool) : pool;
    this.#reporting = reporting;
  }

  /** Takes an open table into the budget. */
  add(reader: TableReader): void {
    assert(reader.indexBudget === undefined, 'table cache: table added twice');
    reader.indexBudget = this;
    this.#tables++;
    this.#pool.addTable(reader, neededBytesOf(reader));
    const { indexBytes, filterBytes } = reader;
    if (indexBytes > 0) this.indexLoaded(reader, indexBytes - filterBytes, false);
    if (filterBytes > 0) this.filterLoaded(reader, filterBytes);
  }

  /** Takes a table out; its index is dropped. Idempotent. */
  remove(reader: TableReader): void {
    if (reader.indexBudget !== this) return;
    reader.dropIndex();
    reader.indexBudget = undefined;
    this.#pool.removeTable(reader);
    // A shared pool outlives the database, and must not keep its memory.
    if (--this.#tables === 0) this.#pool.shrink(0);
  }

  indexLoaded(reader: TableReader, bytes: number, isReload: boolean): void {
    this.#loads++;
    this.#indexBytes += bytes;
    this.#pool.addIndex(reader, bytes);
    if (!isReload) return;
    this.#reloads++;
    this.#addCost(RELOAD_COST);
  }

  indexDropped(reader: TableReader, bytes: number): void {
    this.#drops++;
    this.#indexBytes -= bytes;
    this.#pool.removeIndex(reader, bytes);
  }

  filterLoaded(reader: TableReader, bytes: number): void {
    this.#indexBytes += bytes;
    this.#pool.addFilter(reader, bytes);
  }

  filterDropped(reader: TableReader, bytes: number): void {
    this.#indexBytes -= bytes;
    this.#pool.removeFilter(reader, bytes);
  }

  admitsFilter(reader: TableReader, bytes: number, mayEvict: boolean): boolean {
    return this.#pool.hasRoomFor(bytes) || (mayEvict && this.#pool.tryRoomFor(bytes, reader));
  }

  onUnfiltered(): void {
    this.#unfiltered++;
    this.#addCost(1);
  }

  takeMemory(bytes: number): ArrayBuffer {
    return this.#pool.takeMemory(bytes);
  }

  giveMemory(memory: ArrayBuffer): void {
    this.#pool.giveMemory(memory);
  }

  /**
   * Reads the clock only at the first and the last miss of a series. The log gets one line for each period of shortage
   * of the pool.
   */
  #addCost(cost: number): void {
    if (this.#reporting === undefined) return;
    const { env, workdir } = this.#reporting;
    if (this.#cost === 0) this.#costSinceMs = env.clock.monotonicMs();
    this.#cost += cost;
    if (this.#cost < SHORTAGE_COST) return;
    this.#cost = 0;
    const nowMs = env.clock.monotonicMs();
    if (nowMs - this.#costSinceMs > SHORTAGE_MS || !this.#isBelowNeed) return;
    const isNew = nowMs >= this.#pool.warnedUntilMs;
    this.#tooSmallUntilMs = this.#pool.warnedUntilMs = nowMs + TOO_SMALL_MS;
    if (!isNew) return;
    env.log.write('warn', 'the index cache is too small; raise the option indexCacheBytes', {
      workdir,
      indexCacheBytes: this.#pool.bytesMax,
      neededBytes: this.#pool.neededBytes,
    });
  }

  get #isBelowNeed(): boolean {
    return this.#pool.bytesMax < this.#pool.neededBytes;
  }

  stats(): TableCacheStats {
    const nowMs = this.#reporting?.env.clock.monotonicMs() ?? 0;
    return {
      tables: this.#tables,
      indexBytes: this.#indexBytes,
      indexBytesMax: this.#pool.bytesMax,
      freeBytes: this.#pool.freeBytes,
      indexLoads: this.#loads,
      indexDrops: this.#drops,
      neededBytes: this.#pool.neededBytes,
      indexReloads: this.#reloads,
      unfilteredLookups: this.#unfiltered,
      isTooSmall: nowMs < this.#tooSmallUntilMs && this.#isBelowNeed,
    };
  }
}

/** A decoded index takes this much per block (sst/block-index.ts), beside the ends of long separators. */
const DECODED_BYTES_PER_BLOCK = 15;

/** The stored size of the index stands in for the ends of its separators. */
function neededBytesOf({ partBytes, blockCount }: TableReader): number {
  return roundUp(DECODED_BYTES_PER_BLOCK * blockCount + partBytes.index) + roundUp(partBytes.filter);
}
