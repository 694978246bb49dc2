/**
 * In which order a leader puts what it writes: the version and the time of its entries.
 *
 * A region that covers all keys needs nobody for that. Where there are several, versions follow the timestamps of the control plane: a
 * write is one above the latest that the leader has met, and it asks for one after the write came. So whoever gets a timestamp later sees
 * the write, and whoever has read at an earlier one never will.
 *
 * When the control plane does not answer, the region goes on in an order of its own. Timestamps that might miss some of that are refused:
 * from the earliest that may be given out meanwhile up to the first one that it hears again.
 */
import { NONE_REFUSED, type RefusedTimestamps, type RegionRow } from '../region/metadata.js';
import { timestampOf, wallMsOf } from '../region/timestamp.js';
import type { RegionClock } from '../time/region-clock.js';

/** Might something of its time be missing at this timestamp? */
export function isRefused({ from, to }: RefusedTimestamps, timestamp: number): boolean {
  return from > 0 && timestamp >= from && (to === 0 || timestamp < to);
}

export class RegionOrder {
  readonly #clock: RegionClock;
  /** The latest timestamp that this leadership has met. */
  #seen: number;
  /** It has asked for one, and got it. */
  isFresh: boolean;
  /** As the last entry in flight says it. */
  refused: RefusedTimestamps;
  /** Of the last entry that was proposed here. */
  #lastVersion: number;
  #lastMs: number;

  constructor(clock: RegionClock) {
    this.#clock = clock;
    this.#seen = 0;
    this.isFresh = false;
    this.refused = NONE_REFUSED;
    this.#lastVersion = 0;
    this.#lastMs = 0;
  }

  /** A leadership begins, or the region has taken in another one: what other leaders have met is not known here. */
  begin({ refused, maxVersion }: RegionRow): void {
    this.#seen = 0;
    this.isFresh = false;
    this.refused = refused;
    // What is written before the control plane answers may lie before what they have met.
    if (this.isAlone)
      this.refused = { from: Math.min(refused.from, Math.max(1, maxVersion)), to: 0 };
  }

  /** Above it a timestamp has to be to end a time of silence. */
  highest({ maxVersion }: RegionRow): number {
    return Math.max(maxVersion, this.#lastVersion, this.#seen);
  }

  /** Every version from now on is later. */
  lastOf({ maxVersion }: RegionRow): number {
    return Math.max(maxVersion, this.#lastVersion);
  }

  /**
   * A timestamp that was asked for in this leadership. False: something has got a later version since then, so that another one is needed.
   */
  hear(timestamp: number, row: RegionRow): boolean {
    const highest = this.lastOf(row);
    this.meet(timestamp);
    if (this.isAlone) {
      if (timestamp <= highest) return false;
      this.refused = { from: this.refused.from, to: timestamp };
    }
    // Versions must not run ahead of what was given out: a transaction that begins later would miss them.
    if (this.#seen < highest) return false;
    this.isFresh = true;
    return true;
  }

  /** The control plane does not answer. */
  get isAlone(): boolean {
    const { from, to } = this.refused;
    return from > 0 && to === 0;
  }

  /** A transaction reads or writes at it: later writes have to be later. */
  meet(timestamp: number): void {
    if (timestamp <= this.#seen) return;
    this.#seen = timestamp;
    this.#clock.hear(wallMsOf(timestamp));
  }

  /** Nobody has answered: what is written from now on has an order of this region alone. */
  goOnAlone(row: RegionRow): void {
    if (this.isAlone) return;
    const { from, to } = this.refused;
    const first = this.isFresh ? this.#seen + 1 : Math.max(1, row.maxVersion);
    const isRecent = from > 0 && to > row.safePoint;
    this.refused = { from: isRecent ? Math.min(from, first) : first, to: 0 };
    this.isFresh = false;
  }

  /** May a transaction with this timestamp not read or write here? */
  refuses(timestamp: number): boolean {
    return isRefused(this.refused, timestamp);
  }

  /** Has everybody who may still write here met so late a timestamp? */
  isPast(timestamp: number, { maxVersion }: RegionRow): boolean {
    return timestamp <= Math.max(this.#seen, maxVersion);
  }

  /** Of the next entry. `follows`: the control plane says the order. */
  next(row: RegionRow, follows: boolean): { readonly version: number; readonly timeMs: number } {
    const timeMs = Math.max(this.#clock.nowMs(), row.nowMs, this.#lastMs);
    const least = follows && this.isFresh ? 0 : timestampOf(timeMs);
    const version = Math.max(least, row.maxVersion + 1, this.#lastVersion + 1, this.#seen + 1);
    return { version, timeMs };
  }

  /** `version` 0: it has no rows. */
  proposed(version: number, timeMs: number): void {
    this.#lastVersion = Math.max(version, this.#lastVersion);
    this.#lastMs = timeMs;
  }

  /** The time of the region, wall milliseconds. */
  nowMs(): number {
    return this.#clock.nowMs();
  }

  /** Would an entry tell the others a later time? */
  get hasNewTime(): boolean {
    return this.#lastMs < this.#clock.nowMs();
  }
}
