/**
 * The timestamp oracle (TSO) of one PD term. Timestamps are unique and strictly increasing, whatever the clocks of the
 * members say. They also serve as MVCC versions, so a "version" here is a timestamp at which a region has written.
 *
 *   allocated ... last | free ... | until (persisted) | not available yet
 *
 * The next leader starts at `until`, so this leader may allocate only below it. Timestamps follow the confirmed time:
 * the latest time that a majority of the nodes' wall clocks has reached (raftstore/time/node-clocks.ts). While the
 * confirmed time is behind the timestamps, they advance with the monotonic clock.
 */

import { assert } from '../../../base/assert.js';
import { BusyError, NokvError } from '../../../base/errors.js';
import { EPOCH_MS, LEAP_MS_MAX, timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import { RegionClock, type TimeSource } from '../../raftstore/time/region-clock.js';

/** A request for consecutive timestamps. */
export interface TimestampDemand {
  readonly count: number;
  /** The timestamps must be greater than this version. */
  readonly above: number;
}

/** The most timestamps that one request may allocate. */
export const TIMESTAMPS_MAX = 1_000_000;
/**
 * 500 ms as a difference of timestamps. `until` is raised this far ahead, which also bounds the jump of timestamps at a
 * failover.
 */
const AHEAD = timestampOf(EPOCH_MS + 500);
/**
 * One second as a difference of timestamps. A millisecond holds only 4096 timestamps, so large requests can outrun the
 * clock. A request for more than MANY timestamps is refused as busy if it would get this far ahead of the clock.
 */
const LEAD = timestampOf(EPOCH_MS + 1000);
const MANY = 100;

export class Timestamps {
  /** The time that timestamps follow: the confirmed time, advanced by the versions that requests and reports name. */
  readonly #time: RegionClock;
  /**
   * The time from which the limit of one day is measured. Unlike `#time`, it ignores `advancePast`, so callers cannot
   * push the timestamps ahead a day at a time. It does follow the previous leader's bound and `resumeAbove`: if the
   * cluster time has once leaped ahead of the wall clocks, the versions of all regions are that far ahead and must
   * remain acceptable.
   */
  readonly #trusted: RegionClock;
  #last: number;
  /** The highest version that a region is known to have written. */
  #passed = 0;
  #until: number;
  /** The values that the last `checkInvariants` has seen. */
  #checked = { last: 0, until: 0 };

  /**
   * `clock` gives the confirmed time. `until` is the bound that the previous leader persisted, or 0 if there was none.
   */
  constructor(clock: TimeSource, until: number) {
    const fromMs = until === 0 ? 0 : wallMsOf(until);
    this.#time = new RegionClock(clock, fromMs);
    this.#trusted = new RegionClock(clock, fromMs);
    this.#last = Math.max(0, until - 1);
    this.#until = until;
  }

  /** The time that timestamps follow, wall milliseconds. */
  nowMs(): number {
    // Both clocks must see every time of the source, which may go back later.
    const trustedMs = this.#trusted.nowMs();
    return Math.max(trustedMs, this.#time.nowMs());
  }

  /** False until `clock` has given a time. */
  get hasTime(): boolean {
    return this.#time.isSet;
  }

  /**
   * Allocates timestamps and returns the first. Returns 0 if `until` must first be raised to `boundFor(count)`.
   *
   * `hasWaited` says that the caller has already waited for such a raise. If the write was so slow that the clock has
   * passed the new bound, the timestamps come from just below the bound; otherwise a slow disk would starve the caller.
   * @throws NokvError NOKV_INVALID, BusyError
   */
  take(wanted: TimestampDemand, hasWaited = false): number {
    const { count, above } = wanted;
    this.#check(wanted);
    this.advancePast(above);
    const now = timestampOf(this.nowMs());
    const latest = hasWaited ? Math.min(now, this.#until - count) : now;
    const first = Math.max(this.#last + 1, this.#passed + 1, latest);
    const last = first + count - 1;
    if (count > MANY && last > now + LEAD) {
      const details = { queue: 'timestamps', limit: TIMESTAMPS_MAX, backoffMs: 100 };
      throw new BusyError('Cannot allocate so many timestamps: a millisecond holds only 4096', details);
    }
    if (last >= this.#until) return 0;
    this.#last = last;
    return first;
  }

  #check({ count, above }: TimestampDemand): void {
    if (!Number.isSafeInteger(count) || count < 1 || count > TIMESTAMPS_MAX) {
      throw new NokvError('NOKV_INVALID', 'Cannot allocate timestamps: the count is out of range', {
        details: { count },
        hint: `Ask for 1 to ${TIMESTAMPS_MAX} at once`,
      });
    }
    if (!this.#isTooLate(above)) return;
    throw new NokvError('NOKV_INVALID', 'Cannot allocate a timestamp more than a day ahead', {
      details: { above, aboveMs: wallMsOf(above), nowMs: this.nowMs() },
      hint: 'Correct the clocks of all machines: versions must not be a day ahead of the control plane',
    });
  }

  #isTooLate(version: number): boolean {
    if (version <= Math.max(this.#last, this.#passed)) return false;
    return wallMsOf(version) > this.#trusted.nowMs() + LEAP_MS_MAX;
  }

  /**
   * Records that a region has written this version, so that later timestamps are above it. A version more than a day
   * ahead is ignored.
   */
  advancePast(version: number): void {
    if (!this.#isTooLate(version)) this.#raiseTo(version);
  }

  /**
   * Makes all later timestamps greater than `version`, without the limit of one day. A PD that has no persisted bound
   * calls this with the highest timestamp in each store's report, because an earlier PD whose data is lost may have
   * allocated that timestamp.
   */
  resumeAbove(version: number): void {
    if (version > 0) this.#trusted.advanceTo(wallMsOf(version));
    this.#raiseTo(version);
  }

  #raiseTo(version: number): void {
    if (version <= this.#passed) return;
    this.#passed = version;
    this.#time.advanceTo(wallMsOf(version));
  }

  /** True if less than half of the reserve below `until` is left. */
  get isLow(): boolean {
    return this.#until - Math.max(this.#last, timestampOf(this.nowMs())) < AHEAD / 2;
  }

  /** Returns a value for `until` that leaves room for `count` timestamps and a reserve. */
  boundFor(count: number): number {
    return Math.max(this.#last, this.#passed, timestampOf(this.nowMs())) + count + AHEAD;
  }

  /**
   * Asserts that timestamps and their bound only grow, and that the next leader would start above all that this one has
   * allocated.
   */
  checkInvariants(): void {
    const [last, until] = [this.#last, this.#until];
    assert(last === 0 || last < until, 'timestamps: all are below the persisted bound');
    assert(last >= this.#checked.last, 'timestamps: they only grow');
    assert(until >= this.#checked.until, 'timestamps: the persisted bound only grows');
    this.#checked = { last, until };
  }

  /** Records that this bound is durable. */
  raised(until: number): void {
    this.#until = until;
  }
}
