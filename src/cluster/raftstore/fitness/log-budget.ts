/**
 * The size budget of the Raft log. The limits apply to the whole store, because the log takes disk space and is read in
 * full at startup. While the store is below its limits no region is truncated. Above them, each region gets an equal
 * share.
 */

import { GIB, MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY, type MemorySize } from '../../../base/memory-size.js';
import { type RegionLog, SLOT_BYTES } from '../../../raft/log/region-log.js';

/** Limits on the size of the entries of all regions of a store together. */
export interface LogLimits {
  /** The amount of log that is kept for followers that lag a little. Truncation starts at twice this size. */
  readonly keptBytes: number;
  /** The amount of log that is kept for followers that are down. A follower that lags further needs a Raft snapshot. */
  readonly keptBytesMax: number;
  /** The size that each entry counts beside its data, for the heap that it takes. Default: 0. */
  readonly entryBytes?: number;
}

/** The share of the heap that the entries of the longest permitted log may take. */
const HEAP_SHARE = 1 / 8;

/**
 * Returns the default limits. The smaller the heap is, the more each entry counts, so that fewer entries reach the
 * limits.
 */
export function logLimitsFor({ heapBytes }: MemorySize = AMPLE_MEMORY): LogLimits {
  const keptBytesMax = GIB;
  const entriesMax = Math.min(keptBytesMax, heapBytes * HEAP_SHARE) / SLOT_BYTES;
  return { keptBytes: 64 * MIB, keptBytesMax, entryBytes: Math.ceil(keptBytesMax / entriesMax) };
}

export class LogBudget {
  readonly #configured: LogLimits;
  #limits: LogLimits;
  #diskBytesMax = Number.POSITIVE_INFINITY;
  #regions = 1;
  #bytes = 0;

  constructor(limits: LogLimits) {
    this.#configured = limits;
    this.#limits = limits;
  }

  /** Recomputes the number of regions and the total size. */
  refresh(logs: Iterable<RegionLog>): void {
    let [regions, bytes] = [0, 0];
    for (const log of logs) {
      regions++;
      bytes += this.sizeOf(log);
    }
    this.#regions = Math.max(1, regions);
    this.#bytes = bytes;
  }

  /** The size of a log as the limits count it. */
  sizeOf({ dataBytes, length }: RegionLog): number {
    return dataBytes + length * (this.#limits.entryBytes ?? 0);
  }

  /** The total size at the last `refresh`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Lowers the configured limits to what the disk has room for, until the next call. */
  limitTo(bytesMax: number): void {
    const { keptBytes, keptBytesMax } = this.#configured;
    this.#diskBytesMax = bytesMax;
    this.#limits = {
      ...this.#configured,
      keptBytes: Math.min(keptBytes, bytesMax / 4),
      keptBytesMax: Math.min(keptBytesMax, bytesMax),
    };
  }

  /** The limit on the logs that are kept for followers that catch up after a Raft snapshot (snapshot/catch-up.ts). */
  get catchUpBytesMax(): number {
    return Math.min(3 * this.#configured.keptBytesMax, this.#diskBytesMax);
  }

  /** Each region's share of `keptBytes`. */
  get bytesEach(): number {
    return this.#limits.keptBytes / this.#regions;
  }

  /** True if the log is near truncation, so that its leader should publish how far the slowest follower is. */
  isLong(log: RegionLog): boolean {
    const { keptBytes } = this.#limits;
    return this.#bytes > keptBytes && this.sizeOf(log) > keptBytes / this.#regions;
  }

  /**
   * The index through which the log may be truncated, or 0. `keepFrom` is the first index that some follower may lack.
   */
  truncationOf(log: RegionLog, keepFrom: number): number {
    const { keptBytes, keptBytesMax, entryBytes } = this.#limits;
    const size = this.sizeOf(log);
    const share = keptBytes / this.#regions;
    if (this.#bytes <= 2 * keptBytes || size <= 2 * share) return 0;
    const within = log.indexWithin(size - share, entryBytes);
    const isTooLong = this.#bytes > keptBytesMax && size > keptBytesMax / this.#regions;
    return isTooLong ? within : Math.min(within, keepFrom - 1);
  }
}
