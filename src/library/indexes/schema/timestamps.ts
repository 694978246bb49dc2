/** Recognizes a field, such as `updatedAt`, that a schema sets to the current time. */

import { isDate } from 'node:util/types';

const SECOND_MS = 1000;
const DIGITS = /^\d+$/;
/** Matches ISO text, the timestamps of SQL, and the results of `toString` and `toUTCString`. */
const TIME_OF_DAY = /[T ]\d\d:\d\d:\d\d/;
/** A longer text is no time, and is not searched. */
const TEXT_LENGTH_MAX = 100;

/**
 * True if the value is a time from `startMs` to `endMs`: a date, its text, or a number of milliseconds or seconds
 * since 1970. There is no tolerance beyond the rounding to seconds, because a time shortly after now may be a deadline
 * that depends on an input.
 */
export function isTimeWithin(value: unknown, startMs: number, endMs: number): boolean {
  return readingsOf(value).some((ms) =>
    ms % SECOND_MS === 0 ? ms > startMs - SECOND_MS && ms < endMs + SECOND_MS : ms >= startMs && ms <= endMs,
  );
}

/** Returns the times in milliseconds for which the value may stand. */
function readingsOf(value: unknown): number[] {
  if (isDate(value)) return [value.getTime()];
  if (typeof value === 'number') return [value, Math.round(value * SECOND_MS)];
  if (typeof value === 'bigint') return readingsOf(Number(value));
  if (typeof value !== 'string' || value.length > TEXT_LENGTH_MAX) return [];
  if (DIGITS.test(value)) return readingsOf(Number(value));
  // A text without a zone may be local time or UTC.
  // eslint-disable-next-line no-restricted-globals -- this parses a value, and reads no clock
  return TIME_OF_DAY.test(value) ? [value, `${value}Z`].map((text) => Date.parse(text)) : [];
}
