/**
 * How much of its raft log each region of a store may keep: all of them share the limits of the store, for a start reads it all, and it
 * takes room. Below the limits none has to give up anything.
 */
import { GIB, MIB } from '../../base/limits.js';
import type { RegionLog } from '../../raft/log/region-log.js';

/** Bytes of data, of all regions of a store together. */
export interface LogLimits {
  /** Kept for members that are a little behind. */
  readonly keptBytes: number;
  /** Kept for members that are down: one that is further behind gets a whole copy. */
  readonly keptBytesMax: number;
}

export const DEFAULT_LOG_LIMITS: LogLimits = { keptBytes: 64 * MIB, keptBytesMax: GIB };

export class LogShare {
  readonly #limits: LogLimits;
  #regions: number;
  #bytes: number;

  constructor(limits: LogLimits) {
    this.#limits = limits;
    this.#regions = 1;
    this.#bytes = 0;
  }

  /** Looks how much there is now. */
  refresh(logs: Iterable<RegionLog>): void {
    let [regions, bytes] = [0, 0];
    for (const { dataBytes } of logs) {
      regions++;
      bytes += dataBytes;
    }
    this.#regions = Math.max(1, regions);
    this.#bytes = bytes;
  }

  /** Of each region, about. */
  get bytesEach(): number {
    return this.#limits.keptBytes / this.#regions;
  }

  /** Should the region know how far all of its members are? */
  isLong({ dataBytes }: RegionLog): boolean {
    const { keptBytes } = this.#limits;
    return this.#bytes > keptBytes && dataBytes > keptBytes / this.#regions;
  }

  /** The last entry that need not be kept; `keepFrom`: the first one that some member may lack. */
  truncationOf(log: RegionLog, keepFrom: number): number {
    const { keptBytes, keptBytesMax } = this.#limits;
    const share = keptBytes / this.#regions;
    if (this.#bytes <= 2 * keptBytes || log.dataBytes <= 2 * share) return 0;
    const within = log.indexWithin(log.dataBytes - share);
    const isTooLong = this.#bytes > keptBytesMax && log.dataBytes > keptBytesMax / this.#regions;
    return isTooLong ? within : Math.min(within, keepFrom - 1);
  }
}
