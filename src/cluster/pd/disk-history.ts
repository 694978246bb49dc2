/**
 * Turns the disk figures in the reports of one store into figures that PD can schedule by.
 *
 * The *capacity* of a store is its bytes on disk plus the free space of its file system. It leaves out what other
 * programs and other stores have written there. The writes, moves and garbage collection of the store do not
 * change it.
 */

import type { DiskInfo } from './schedule/snapshot.js';

/**
 * The output of a compaction and an incoming snapshot are neither free nor part of the store yet. PD ignores a drop of
 * the capacity that is shorter than this.
 */
const DIP_MS = 5_000;
/** The balancer follows a change of the capacity only when the change has lasted this long. */
export const CAPACITY_WINDOW_MS = 600_000;
/** The time that a store gets to free the space of the replicas that it has given away. */
export const RECLAIM_MS = 600_000;
/** A store is giving replicas away while their size is below this share of its recent peak. */
const SHRUNK_SHARE = 0.95;

/** The lowest and the highest value of the last one to two periods. */
class RecentRange {
  readonly #periodMs: number;
  #beganMs = Number.NEGATIVE_INFINITY;
  #current = { min: Infinity, max: 0 };
  #previous = this.#current;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  add(value: number, nowMs: number): { readonly min: number; readonly max: number } {
    const ageMs = nowMs - this.#beganMs;
    if (ageMs >= this.#periodMs) {
      const next = { min: value, max: value };
      this.#previous = ageMs < 2 * this.#periodMs ? this.#current : next;
      this.#current = next;
      this.#beganMs = nowMs;
    }
    const [current, previous] = [this.#current, this.#previous];
    current.min = Math.min(current.min, value);
    current.max = Math.max(current.max, value);
    return { min: Math.min(current.min, previous.min), max: Math.max(current.max, previous.max) };
  }
}

export class DiskHistory {
  readonly #dips = new RecentRange(DIP_MS);
  readonly #capacities = new RecentRange(CAPACITY_WINDOW_MS);
  #amplification = 0;
  /** The highest recent weight of the store's replicas, and the last time at which the weight was near it. */
  #peakWeight = 0;
  #peakMs = 0;

  /** `weight` is the total weight of the store's replicas. `nowMs` is monotonic. */
  record(bytes: number, freeBytes: number, weight: number, nowMs: number): DiskInfo {
    const capacity = this.#dips.add(bytes + freeBytes, nowMs).max;
    const { min, max } = this.#capacities.add(capacity, nowMs);
    this.#measureAmplification(bytes, weight, nowMs);
    return { bytes, capacity, capacityMin: min, capacityMax: max, amplification: this.#amplification };
  }

  /**
   * A store that gives replicas away keeps their bytes until it has collected them. If those counted as the bytes of
   * its other replicas, PD would take replicas away until none is left.
   */
  #measureAmplification(bytes: number, weight: number, nowMs: number): void {
    const measured = bytes / Math.max(weight, 1);
    if (nowMs - this.#peakMs > RECLAIM_MS) this.#peakWeight = 0;
    if (weight < SHRUNK_SHARE * this.#peakWeight) {
      this.#amplification = Math.min(this.#amplification, measured);
      return;
    }
    this.#amplification = measured;
    this.#peakWeight = Math.max(this.#peakWeight, weight);
    this.#peakMs = nowMs;
  }
}
