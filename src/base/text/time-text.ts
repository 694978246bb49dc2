/** Formats and parses wall times as text. */

/** The latest time that `timeText` can format, in milliseconds since 1970. */
export const TEXT_TIME_MS_MAX = 8.64e15;

/** Returns the time in ISO 8601, such as 2026-12-24T18:00:00.000Z. */
// eslint-disable-next-line no-restricted-globals -- this formats a given time, and reads no clock
export const timeText = (ms: number): string => new Date(ms).toISOString();

/** Formats milliseconds since 1970 as "2026-11-29T07:34:28.000Z", or as a plain number if a Date cannot hold them. */
export function formatTime(ms: number): string {
  return Math.abs(ms) <= TEXT_TIME_MS_MAX ? timeText(ms) : String(ms);
}

/**
 * Parses an ISO 8601 date or time into milliseconds since 1970. Returns NaN if the calendar has no such day or time.
 */
export function parseIsoTime(text: string): number {
  const [day = ''] = text.split('T');
  // eslint-disable-next-line no-restricted-globals -- this parses a given time, and reads no clock
  const [ms, midnightMs] = [Date.parse(text), Date.parse(day)];
  // V8 reads February 30 as a day in March.
  return !Number.isNaN(midnightMs) && timeText(midnightMs).startsWith(day) ? ms : NaN;
}
