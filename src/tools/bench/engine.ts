/**
 * What the harness needs of a storage engine. An adapter uses the engine's fastest call from Node
 * for each operation and returns what that call returns: a result that is there at once is returned
 * as it is and never awaited, anything else is a promise.
 *
 * Fairness rules every adapter keeps: a read returns a value the caller may keep, unless `reads` says otherwise;
 * a write resolves when it is acknowledged at the asked durability and visible; a scan touches every value.
 */

import type { OpenOptions } from '../../engine/options.js';
import type { AttemptCounts } from './counted-transaction.js';

/** os: acknowledged = survives a crash of the process. disk: acknowledged = synced. */
export type BenchDurability = 'os' | 'disk';

/** borrowed: gets and scans return reused memory. owned: both return values that the caller may keep. */
export const READ_MODES = ['borrowed', 'owned'] as const;
export type ReadMode = (typeof READ_MODES)[number];

export interface EngineOptions {
  readonly durability: BenchDurability;
  /** Block cache, bytes, where the engine has one. */
  readonly cacheBytes: number;
  /** Write buffer, bytes. */
  readonly memtableBytes: number;
  /** True if other engines use their default compression. NoKV always follows its own options. Default false. */
  readonly compresses?: boolean;
  /** nokv: who owns the results of reads. By default, gets are owned and scans are borrowed. */
  readonly reads?: ReadMode;
  /** nokv: index of the memtables. */
  readonly memtable: 'art' | 'skiplist';
  /** nokv: values of at least this many bytes go to the value log. */
  readonly valueThreshold: number;
  /** nokv: everything else. */
  readonly nokv: OpenOptions;
}

/** The counters of an engine since it was opened. */
export interface CacheCounters {
  /** Reads that looked into the cache. */
  readonly reads: number;
  /** How often the cache had what was looked for; more than once a read, where there are several caches. */
  readonly hits: number;
}

/** Share of the reads between two readings that the cache answered, 0 to 1; null when there were none. */
export function hitRateBetween(before?: CacheCounters, after?: CacheCounters): number | null {
  if (before === undefined || after === undefined) return null;
  const reads = after.reads - before.reads;
  return reads <= 0 ? null : Math.min(1, (after.hits - before.hits) / reads);
}

export interface BenchEngine {
  readonly name: string;
  /** False for an engine that returns made-up values (null): reads are not checked then. */
  readonly isReal: boolean;
  /** Opens an empty database in `directory`, which is not there yet. */
  open(directory: string, options: EngineOptions): Promise<void>;
  /** Writes a key that is not there yet. */
  insert(key: string, value: Uint8Array): PromiseLike<unknown> | undefined;
  /** Overwrites a key. */
  update(key: string, value: Uint8Array): PromiseLike<unknown> | undefined;
  read(key: string): Uint8Array | undefined | PromiseLike<Uint8Array | undefined>;
  /**
   * Reads a key and overwrites it, in one transaction; resolves with what it has read. Absent where an engine has no
   * transactions.
   */
  modify?(key: string, value: Uint8Array, counts: AttemptCounts): PromiseLike<Uint8Array | undefined>;
  /** Reads at most `count` rows from `start` on, touches each value, returns how many there were. */
  scan(start: string, count: number): number | PromiseLike<number>;
  /**
   * Resolves when no write would be slowed down or stopped by work left over: the end of a load. Absent if none ever
   * is.
   */
  unthrottled?(): Promise<void>;
  /**
   * Resolves when no background work is left, as far as the engine tells: before the next workload. Absent if it has
   * none.
   */
  idle?(): Promise<void>;
  /** Absent if the engine does not count cache hits. */
  cacheCounters?(): CacheCounters;
  /** The handle to which reader threads attach. Absent if the engine does not support them. */
  readonly handle?: unknown;
  close(): Promise<void>;
}

/** The part of a value a scan reads, so that no engine can hand out rows it never fetched. */
export function touch(value: Uint8Array): number {
  return (value[0] as number) + (value[value.length - 1] as number) + value.length;
}
