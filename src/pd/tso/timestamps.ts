/**
 * Timestamps of one leadership of the control plane: none is given out twice, and none is lower than an earlier one, whatever the clocks of
 * the members say.
 *
 *   given out ... last | free ... | until (durable) | not yet
 *
 * The next leader begins at `until`, so only what lies below may be given out. Timestamps follow the time that the
 * clocks of the cluster confirm, and keep advancing while that time is behind them.
 */
import { BusyError, NokvError } from '../../base/errors.js';
import { EPOCH_MS, timestampOf, wallMsOf } from '../../raftstore/region/timestamp.js';
import { RegionClock, type TimeSource } from '../../raftstore/time/region-clock.js';

/** Who asks. */
export interface WantedTimestamps {
  readonly count: number;
  /** They are later than this version. */
  readonly above: number;
}

/** At once. */
export const TIMESTAMPS_MAX = 1_000_000;
/** `until` is raised so far ahead: a new leader jumps by no more. */
const AHEAD = timestampOf(EPOCH_MS + 500);
/** Whose versions are wrong must not take everybody with him. */
const LEAP_MS_MAX = 86_400_000;
/** There are 4096 timestamps in a millisecond. Who asks for more, and for many, waits for time to come after. */
const LEAD = timestampOf(EPOCH_MS + 1000);
const MANY = 100;

export class Timestamps {
  readonly #time: RegionClock;
  /**
   * Like `#time`, but the versions that callers name do not advance it, so they cannot push the timestamps ahead a day at a time.
   * After a leap it is ahead of the clocks, as the versions of all regions are.
   */
  readonly #trusted: RegionClock;
  #last: number;
  /** There are rows with versions up to this one. */
  #passed: number;
  #until: number;

  /** `clock`: the confirmed time. `until`: as the last leadership left it; 0: there was none. */
  constructor(clock: TimeSource, until: number) {
    const fromMs = until === 0 ? 0 : wallMsOf(until);
    this.#time = new RegionClock(clock, fromMs);
    this.#trusted = new RegionClock(clock, fromMs);
    this.#last = Math.max(0, until - 1);
    this.#passed = 0;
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
   * The first one; 0: `until` has to be raised to `boundFor` as many. `hasWaited`: it was, and took so long that time has passed by; then
   * a somewhat earlier one does.
   * @throws NokvError NOKV_INVALID, BusyError
   */
  take(wanted: WantedTimestamps, hasWaited = false): number {
    const { count, above } = wanted;
    this.#check(wanted);
    this.pass(above);
    const now = timestampOf(this.nowMs());
    const latest = hasWaited ? Math.min(now, this.#until - count) : now;
    const first = Math.max(this.#last + 1, this.#passed + 1, latest);
    const last = first + count - 1;
    if (count > MANY && last > now + LEAD) {
      const details = { queue: 'timestamps', limit: TIMESTAMPS_MAX, backoffMs: 100 };
      throw new BusyError(
        'Cannot give so many timestamps: there are 4096 in a millisecond',
        details,
      );
    }
    if (last >= this.#until) return 0;
    this.#last = last;
    return first;
  }

  #check({ count, above }: WantedTimestamps): void {
    if (!Number.isSafeInteger(count) || count < 1 || count > TIMESTAMPS_MAX) {
      throw new NokvError('NOKV_INVALID', 'Cannot give so many timestamps, or so few', {
        details: { count },
        hint: `Ask for 1 to ${TIMESTAMPS_MAX} at once`,
      });
    }
    if (!this.#isTooLate(above)) return;
    throw new NokvError('NOKV_INVALID', 'Cannot give a timestamp above one of a later day', {
      details: { above, aboveMs: wallMsOf(above), nowMs: this.nowMs() },
      hint: 'Set the clocks of all machines right: rows must not be a day ahead of the control plane',
    });
  }

  #isTooLate(version: number): boolean {
    if (version <= Math.max(this.#last, this.#passed)) return false;
    return wallMsOf(version) > this.#trusted.nowMs() + LEAP_MS_MAX;
  }

  /** A row has this version: timestamps are later from now on, unless that is no time of these days. */
  pass(version: number): void {
    if (!this.#isTooLate(version)) this.#raiseTo(version);
  }

  /** An earlier PD may have given out this timestamp. Later ones are above it, however far ahead of the clocks that is. */
  resumeAbove(version: number): void {
    if (version > 0) this.#trusted.hear(wallMsOf(version));
    this.#raiseTo(version);
  }

  #raiseTo(version: number): void {
    if (version <= this.#passed) return;
    this.#passed = version;
    this.#time.hear(wallMsOf(version));
  }

  /** Time has eaten up half of the room, or callers have. */
  get isLow(): boolean {
    return this.#until - Math.max(this.#last, timestampOf(this.nowMs())) < AHEAD / 2;
  }

  /** What `until` is to be, so that there is room for so many and for what comes next. */
  boundFor(count: number): number {
    return Math.max(this.#last, this.#passed, timestampOf(this.nowMs())) + count + AHEAD;
  }

  /** It is durable. */
  raised(until: number): void {
    this.#until = until;
  }
}
