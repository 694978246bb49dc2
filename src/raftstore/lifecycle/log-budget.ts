/**
 * The size budget of the Raft log. The limits apply to the whole store, because the log takes disk space and is read in full at
 * startup. While the store is below its limits no region is truncated. Above them, each region gets an equal share.
 */
import { GIB, MIB } from '../../base/limits.js';
import type { RegionLog } from '../../raft/log/region-log.js';

/** Limits on the bytes of entry data of all regions of a store together. */
export interface LogLimits {
  /** The amount of log that is kept for followers that lag a little. Truncation starts at twice this size. */
  readonly keptBytes: number;
  /** The amount of log that is kept for followers that are down. A follower that lags further needs a Raft snapshot. */
  readonly keptBytesMax: number;
}

export const DEFAULT_LOG_LIMITS: LogLimits = { keptBytes: 64 * MIB, keptBytesMax: GIB };

export class LogBudget {
  readonly #limits: LogLimits;
  #regions: number;
  #bytes: number;

  constructor(limits: LogLimits) {
    this.#limits = limits;
    this.#regions = 1;
    this.#bytes = 0;
  }

  /** Recomputes the number of regions and the total size. */
  refresh(logs: Iterable<RegionLog>): void {
    let [regions, bytes] = [0, 0];
    for (const { dataBytes } of logs) {
      regions++;
      bytes += dataBytes;
    }
    this.#regions = Math.max(1, regions);
    this.#bytes = bytes;
  }

  /** Each region's share of `keptBytes`. */
  get bytesEach(): number {
    return this.#limits.keptBytes / this.#regions;
  }

  /** True if the log is near truncation, so that its leader should publish how far the slowest follower is. */
  isLong({ dataBytes }: RegionLog): boolean {
    const { keptBytes } = this.#limits;
    return this.#bytes > keptBytes && dataBytes > keptBytes / this.#regions;
  }

  /** The index through which the log may be truncated, or 0. `keepFrom` is the first index that some follower may lack. */
  truncationOf(log: RegionLog, keepFrom: number): number {
    const { keptBytes, keptBytesMax } = this.#limits;
    const share = keptBytes / this.#regions;
    if (this.#bytes <= 2 * keptBytes || log.dataBytes <= 2 * share) return 0;
    const within = log.indexWithin(log.dataBytes - share);
    const isTooLong = this.#bytes > keptBytesMax && log.dataBytes > keptBytesMax / this.#regions;
    return isTooLong ? within : Math.min(within, keepFrom - 1);
  }
}
