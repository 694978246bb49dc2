/**
 * The layout of a cluster's timestamps, which are also its MVCC versions: 41 bits of milliseconds since 2020, and a
 * 12-bit logical counter. The versions of an embedded database are sequence numbers, and so sort below all timestamps.
 */

/** 2020-01-01T00:00:00Z. */
export const EPOCH_MS = 1_577_836_800_000;
const PER_MS = 4096;
/**
 * Clocks are followed up to this time, which leaves a year before the timestamps of earlier releases run out in 2054.
 */
export const TIME_MS_MAX = EPOCH_MS + 2 ** 40 - 2 ** 35;
/**
 * A request may move PD's timestamps ahead by at most a day, so that one store with wrong versions cannot drag the
 * cluster along.
 */
export const LEAP_MS_MAX = 86_400_000;

/** In 2089. The 2^42 versions above it are left for writes under a clock that is later still. */
const MS_MAX = 2 ** 41 - 2 ** 30;

/**
 * The first timestamp of a millisecond. A time before 2020 or after 2089 comes from a wrong clock, and counts as that
 * limit.
 */
export function timestampOf(wallMs: number): number {
  return Math.min(MS_MAX, Math.max(0, Math.floor(wallMs) - EPOCH_MS)) * PER_MS;
}

/** The last timestamp of a millisecond. */
export function lastTimestampOf(wallMs: number): number {
  return timestampOf(wallMs) + PER_MS - 1;
}

/**
 * A lower bound of real timestamps, in the year 2022. Sequence numbers and Unix milliseconds that serve as versions are
 * below it.
 */
export const TIMESTAMP_MIN = 2 ** 48;

/** The physical part of a timestamp, in Unix milliseconds. */
export function wallMsOf(timestamp: number): number {
  return Math.floor(timestamp / PER_MS) + EPOCH_MS;
}
