/**
 * Timestamp assignment: how a leader chooses the MVCC version and the time of each entry. Versions and PD's timestamps
 * are the same kind of number (base/time/timestamp.ts), and a read at a timestamp sees the versions at or below it. The
 * time is in wall milliseconds, and decides which rows have expired.
 *
 * A region that has always covered all keys derives its versions from its own clock. In any other region, even one that
 * covers all keys again after merges, versions follow the timestamps of PD. The leader requests a timestamp after a
 * write has arrived, and gives the write a version just above the highest timestamp that it has observed. A transaction
 * that gets its timestamp later therefore sees the write, and one that has already read at a lower timestamp never
 * will.
 *
 * While PD does not answer, the region continues in local order, with versions from its own clock. Such versions are
 * not comparable with the timestamps that PD may be issuing to others, so a snapshot at one of those could miss writes.
 * The region therefore refuses all timestamps from the first one that PD may have issued during the outage up to the
 * first one that the leader receives afterwards. This interval is replicated with the entries.
 *
 * A timestamp below the interval stays valid, because two conditions hold for every write in local order. The write is
 * proposed after PD has issued that timestamp, so the snapshot need not contain it. And its version is at least the
 * start of the interval, so the snapshot never does contain it, no matter which leader has served reads there.
 * docs/internals/transactions.md has the whole argument.
 */

import { timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import { NONE_REFUSED, type RefusedTimestamps, type RegionMeta } from '../region/metadata.js';
import type { RegionClock } from '../time/region-clock.js';

/** True if the timestamp lies in the refused interval. An interval whose `to` is 0 is still open. */
export function isRefused({ from, to }: RefusedTimestamps, timestamp: number): boolean {
  return from > 0 && timestamp >= from && (to === 0 || timestamp < to);
}

export class TimestampAssigner {
  readonly #clock: RegionClock;
  /** The highest timestamp that this leader has observed, from PD or in a request. */
  #observed = 0;
  /** True once this leader has received a timestamp from PD that is not below the region's versions. */
  isSyncedWithPd = false;
  /** The refused interval, including changes that are not applied yet. */
  refused: RefusedTimestamps = NONE_REFUSED;
  /** The version and the time of the last entry that this peer proposed. */
  #lastVersion = 0;
  #lastMs = 0;

  constructor(clock: RegionClock) {
    this.#clock = clock;
  }

  /**
   * Resets the state at the start of a term and after a merge, because this leader does not know which timestamps other
   * leaders observed.
   */
  reset({ refused }: RegionMeta): void {
    this.#observed = 0;
    this.isSyncedWithPd = false;
    this.refused = refused;
    // Those leaders may have served reads at any timestamp below an open interval, even above the region's last
    // version.
    if (this.isLocalOrder) this.observe(refused.from - 1);
  }

  /** The highest version or timestamp that this leader knows. It asks PD for timestamps above this one. */
  highest({ maxVersion }: RegionMeta): number {
    return Math.max(maxVersion, this.#lastVersion, this.#observed);
  }

  /** The highest version that is applied or proposed. Every new entry gets a higher one. */
  lastVersion({ maxVersion }: RegionMeta): number {
    return Math.max(maxVersion, this.#lastVersion);
  }

  /**
   * Takes a timestamp that PD has issued to this leader, which also ends a period of local order. Returns false if the
   * region's versions have passed the timestamp in the meantime, so that the caller has to request another one.
   */
  acceptFromPd(timestamp: number, region: RegionMeta): boolean {
    const highest = this.lastVersion(region);
    this.observe(timestamp);
    if (this.isLocalOrder) {
      if (timestamp <= highest) return false;
      this.refused = { from: this.refused.from, to: timestamp };
    }
    // Versions must not run ahead of PD's timestamps, or a transaction that begins later would miss those writes.
    if (this.#observed < highest) return false;
    this.isSyncedWithPd = true;
    return true;
  }

  /** True while the region writes in local order because PD does not answer. */
  get isLocalOrder(): boolean {
    const { from, to } = this.refused;
    return from > 0 && to === 0;
  }

  /** Records that a transaction reads or commits at this timestamp, so that all later writes get higher versions. */
  observe(timestamp: number): void {
    if (timestamp <= this.#observed) return;
    this.#observed = timestamp;
    this.#clock.advanceTo(wallMsOf(timestamp));
  }

  /**
   * Switches to local order after PD has failed to answer, and opens the refused interval. `issued` is the highest
   * timestamp that this store has received from PD, or 0. An idle region knows only much older ones, and would refuse
   * snapshots from long before the outage.
   */
  switchToLocalOrder(region: RegionMeta, issued: number): void {
    if (this.isLocalOrder) return;
    const { from, to } = this.refused;
    this.observe(issued);
    // A leader that is not synced does not know at which timestamps earlier leaders served reads. It can keep only
    // those snapshots that its own writes are certain to stay above.
    const first = this.isSyncedWithPd ? this.#observed + 1 : Math.max(issued + 1, region.maxVersion);
    // The region stores only one interval. The new one must cover the previous one, unless that lies below the safe
    // point.
    const isRecent = from > 0 && to > region.safePoint;
    this.refused = { from: isRecent ? Math.min(from, first) : first, to: 0 };
    this.isSyncedWithPd = false;
  }

  /** True if a transaction must not read or write in this region at the timestamp. */
  refuses(timestamp: number): boolean {
    return isRefused(this.refused, timestamp);
  }

  /** True if every future write of this leader gets a version above the timestamp. */
  isPast(timestamp: number, { maxVersion }: RegionMeta): boolean {
    return timestamp <= Math.max(this.#observed, maxVersion);
  }

  /**
   * Returns the version and the time of the next entry. `follows` is true if the region's versions follow the
   * timestamps of PD.
   */
  next(region: RegionMeta, follows: boolean): { readonly version: number; readonly timeMs: number } {
    const timeMs = Math.max(this.#clock.nowMs(), region.nowMs, this.#lastMs);
    // While PD orders the writes, the local clock must not raise the version: it could overtake the timestamps that PD
    // issues next.
    const least = follows && this.isSyncedWithPd ? 0 : timestampOf(timeMs);
    const version = Math.max(least, region.maxVersion + 1, this.#lastVersion + 1, this.#observed + 1);
    return { version, timeMs };
  }

  /** Records a proposed entry. `version` is the version that the entry writes or closes, or 0 if it does neither. */
  proposed(version: number, timeMs: number): void {
    this.#lastVersion = Math.max(version, this.#lastVersion);
    this.#lastMs = timeMs;
  }

  /** The region time in wall milliseconds. */
  nowMs(): number {
    return this.#clock.nowMs();
  }

  /** True if a new entry would carry a later time than the last one. */
  get hasNewTime(): boolean {
    return this.#lastMs < this.#clock.nowMs();
  }
}
