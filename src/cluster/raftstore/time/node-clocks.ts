/**
 * The wall clocks of the other nodes as this node last heard them, and the time that they confirm. One wrong clock must
 * not move the cluster time, because that time can never go back. docs/internals/placement-driver.md
 *
 * The confirmed time of a group is the latest time that more than half of its clocks have reached. A reading is
 * advanced by the monotonic clock of this node, so network delay can only make it earlier than the remote clock.
 */

import { TIME_MS_MAX } from '../../../base/time/timestamp.js';
import type { TimeSource } from './region-clock.js';

/**
 * A node uses its own wall clock while that is this close to the confirmed time: its own clock has no network delay.
 */
export const SKEW_MS_MAX = 1_000;
/**
 * A lead of the cluster time above this is reported. A smaller one can result from normal operation, and decays within
 * hours.
 */
export const LEAD_MS_MAX = 5_000;
/** Older readings are ignored. Nodes send one every second, and stores with many regions report to PD every four. */
const READING_MS_MAX = 10_000;
/** If no majority of a large group is heard, this many clocks suffice, but then all of them must agree. */
const CLOCKS_MIN = 3;
/** The confirmed time is needed for every request, and is computed at most this often. */
const CACHE_MS = 100;

interface Reading {
  readonly wallMs: number;
  /** The monotonic time at which the reading arrived. */
  readonly heardMs: number;
}

export class NodeClocks {
  readonly #clock: TimeSource;
  readonly #storeId: number;
  readonly #readings = new Map<number, Reading>();
  #offsetMs: number;

  constructor(clock: TimeSource, storeId: number, offsetMs = 0) {
    this.#clock = clock;
    this.#storeId = storeId;
    this.#offsetMs = offsetMs;
  }

  /**
   * Cluster time minus wall time. It is 0 until an operator realigns the cluster after a leap, and it never decreases.
   */
  get offsetMs(): number {
    return this.#offsetMs;
  }

  /** The largest offset wins, so all nodes converge in any order of messages. */
  raiseOffset(offsetMs: number): void {
    if (offsetMs > this.#offsetMs) this.#offsetMs = offsetMs;
  }

  /** Records the clock of another node. */
  record(storeId: number, wallMs: number): void {
    this.#readings.set(storeId, { wallMs, heardMs: this.#clock.monotonicMs() });
  }

  /** Store ids of this node and of the nodes whose readings are still valid. */
  get knownStores(): number[] {
    const nowMs = this.#clock.monotonicMs();
    for (const [storeId, { heardMs }] of this.#readings) {
      if (nowMs - heardMs > READING_MS_MAX) this.#readings.delete(storeId);
    }
    return [...new Set([this.#storeId, ...this.#readings.keys()])];
  }

  /** The wall time that a majority of the known clocks has reached. It does not include the offset of the cluster. */
  get confirmedWallMs(): number {
    const ownMs = this.#clock.nowMs();
    return this.#confirm(this.knownStores, ownMs, this.#clock.monotonicMs()) ?? ownMs;
  }

  /**
   * Returns a source of the cluster time as a group of nodes confirms it. Its `nowMs` is 0 while too few of their
   * clocks are known. `group` returns their store ids, without duplicates.
   */
  confirmedBy(group: () => readonly number[]): TimeSource {
    const clock = this.#clock;
    let confirmedMs: number | undefined;
    let computedAtMs = 0;
    const nowMs = (): number => {
      const [ownMs, monotonicMs] = [clock.nowMs(), clock.monotonicMs()];
      const ageMs = monotonicMs - computedAtMs;
      const isClose = confirmedMs !== undefined && isNear(ownMs, confirmedMs + ageMs);
      if (isClose && ageMs < CACHE_MS) return this.#clusterTimeOf(ownMs);
      confirmedMs = this.#confirm(group(), ownMs, monotonicMs);
      computedAtMs = monotonicMs;
      if (confirmedMs === undefined) return 0;
      return this.#clusterTimeOf(isNear(ownMs, confirmedMs) ? ownMs : confirmedMs);
    };
    return { nowMs, monotonicMs: () => clock.monotonicMs() };
  }

  /** A time that does not fit into a timestamp becomes the earliest time, which moves no clock. */
  #clusterTimeOf(wallMs: number): number {
    const timeMs = wallMs + this.#offsetMs;
    return timeMs >= 1 && timeMs < TIME_MS_MAX ? timeMs : 1;
  }

  #confirm(group: readonly number[], ownMs: number, monotonicMs: number): number | undefined {
    const times: number[] = [];
    for (const storeId of group) {
      const reading = this.#readings.get(storeId);
      if (storeId === this.#storeId) {
        times.push(ownMs);
      } else if (reading !== undefined && monotonicMs - reading.heardMs <= READING_MS_MAX) {
        times.push(reading.wallMs + monotonicMs - reading.heardMs);
      }
    }
    const majority = Math.floor(group.length / 2) + 1;
    if (times.length < Math.min(majority, CLOCKS_MIN)) return undefined;
    times.sort((a, b) => b - a);
    return times[Math.min(majority, times.length) - 1];
  }
}

const isNear = (aMs: number, bMs: number): boolean => Math.abs(aMs - bMs) <= SKEW_MS_MAX;
