/** Formats a wall time for messages. */

/** The latest time that `timeText` can format, in milliseconds since 1970. */
export const TEXT_TIME_MS_MAX = 8.64e15;

/** Returns the time in ISO 8601, such as 2026-12-24T18:00:00.000Z. */
// eslint-disable-next-line no-restricted-globals -- this formats a given time, and reads no clock
export const timeText = (ms: number): string => new Date(ms).toISOString();
