/**
 * nokv through its public API: synchronous get and scan, put with group commit. Nothing here that a
 * user could not write.
 */

import { attach, type Db, type DbHandle, open, type Reader } from '../../../index.js';
import { type AttemptCounts, runCounted } from '../counted-transaction.js';
import { type BenchEngine, type CacheCounters, type EngineOptions, type ReadMode, touch } from '../engine.js';
import type { SharedDatabase } from '../shared-operations.js';

const BORROWED = { reuse: true };

export class NokvEngine implements BenchEngine {
  readonly name: string;
  readonly isReal = true;
  readonly #memtable: 'art' | 'skiplist' | undefined;
  #db!: Db;
  /** The database itself, or its Reader in another thread. */
  #rows!: Db | Reader;
  #reads: ReadMode | undefined;
  #checksum = 0;

  /** `memtable` overrides the run's choice (engines nokv-art and nokv-skiplist). */
  constructor(name: string, memtable?: 'art' | 'skiplist') {
    this.name = name;
    this.#memtable = memtable;
  }

  async open(directory: string, options: EngineOptions): Promise<void> {
    this.#db = await open(directory, {
      ...options.nokv,
      cacheBytes: options.cacheBytes,
      memtableBytes: options.memtableBytes,
      memtable: this.#memtable ?? options.memtable,
      durability: options.durability,
      valueThreshold: options.valueThreshold,
    });
    this.#rows = this.#db;
    this.#reads = options.reads;
  }

  get handle(): DbHandle {
    return this.#db.handle;
  }

  /** Attaches to an open database from a reader thread, instead of `open`. Only reads and scans work afterwards. */
  attach({ handle, cacheBytes, indexCacheBytes, reads }: SharedDatabase): void {
    this.#reads = reads;
    const caches = { cacheBytes, ...(indexCacheBytes === undefined ? {} : { indexCacheBytes }) };
    this.#rows = attach(handle as DbHandle, caches);
  }

  insert(key: string, value: Uint8Array): Promise<void> {
    return this.#db.put(key, value);
  }

  update(key: string, value: Uint8Array): Promise<void> {
    return this.#db.put(key, value);
  }

  read(key: string): Uint8Array | undefined {
    return this.#reads === 'borrowed' ? this.#rows.get(key, BORROWED) : this.#rows.get(key);
  }

  modify(key: string, value: Uint8Array, counts: AttemptCounts): Promise<Uint8Array | undefined> {
    return runCounted(this.#db, counts, (transaction) => {
      const found = transaction.get(key);
      transaction.put(key, value);
      return found;
    });
  }

  scan(start: string, count: number): number {
    let rows = 0;
    let checksum = 0;
    const reuse = this.#reads !== 'owned';
    for (const { value } of this.#rows.scan({ gte: start, limit: count, reuse })) {
      checksum += touch(value);
      rows++;
    }
    this.#checksum += checksum;
    return rows;
  }

  unthrottled(): Promise<void> {
    return this.#db.untilUnthrottled();
  }

  idle(): Promise<void> {
    return this.#db.settle();
  }

  cacheCounters(): CacheCounters {
    const { rows, block } = this.#db.stats().cache;
    // A read that misses the row cache tries the block cache, so hits in either count.
    const hits = rows.hits + block.hitsL0 + block.hitsOther;
    return { reads: rows.hits + rows.misses, hits };
  }

  async close(): Promise<void> {
    await this.#rows.close();
  }
}
