/** Recognizes a field, such as `updatedAt`, that a schema sets to the current time. */
import { isDate } from 'node:util/types';

const SECOND_MS = 1000;
const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d/;

/**
 * True if the value is a time from `startMs` to `endMs`: a date, its ISO text, or a number of milliseconds or seconds since 1970. There is
 * no tolerance beyond the rounding to seconds, because a time shortly after now may be a deadline that depends on an input.
 */
export function isTimeWithin(value: unknown, startMs: number, endMs: number): boolean {
  return readingsOf(value).some((ms) =>
    ms % SECOND_MS === 0
      ? ms > startMs - SECOND_MS && ms <= endMs + SECOND_MS / 2
      : ms >= startMs && ms <= endMs,
  );
}

/** Returns the times in milliseconds for which the value may stand. */
function readingsOf(value: unknown): number[] {
  if (isDate(value)) return [value.getTime()];
  if (typeof value === 'number') return [value, Math.round(value * SECOND_MS)];
  // eslint-disable-next-line no-restricted-globals -- this parses a value, and reads no clock
  return typeof value === 'string' && ISO_TIME.test(value) ? [Date.parse(value)] : [];
}
