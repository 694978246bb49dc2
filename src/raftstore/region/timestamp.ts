/**
 * Versions of rows in a cluster: 41 bits of milliseconds since 2020 and 12 bits that count within one. Every version that an
 * embedded database gave out is a sequence number, and so below all of them.
 */

/** 2020-01-01T00:00:00Z. */
export const EPOCH_MS = 1_577_836_800_000;
const PER_MS = 4096;
/** Clocks are followed up to this time, which leaves a year before the timestamps of earlier releases run out in 2054. */
export const TIME_MS_MAX = EPOCH_MS + 2 ** 40 - 2 ** 35;

/** In 2089. The 2^42 versions above it are left for writes under a clock that is later still. */
const MS_MAX = 2 ** 41 - 2 ** 30;

/** The first timestamp of a millisecond. A time before 2020 or after 2089 comes from a wrong clock, and counts as that limit. */
export function timestampOf(wallMs: number): number {
  return Math.min(MS_MAX, Math.max(0, Math.floor(wallMs) - EPOCH_MS)) * PER_MS;
}

/** The last one of a millisecond. */
export function lastTimestampOf(wallMs: number): number {
  return timestampOf(wallMs) + PER_MS - 1;
}

/** Those that a cluster gives out are above: of 2022 and later. Numbers of writes and milliseconds since 1970 are lower. */
export const TIMESTAMP_MIN = 2 ** 48;

/** Wall milliseconds. */
export function wallMsOf(timestamp: number): number {
  return Math.floor(timestamp / PER_MS) + EPOCH_MS;
}
