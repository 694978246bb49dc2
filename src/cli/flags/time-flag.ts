/** Flags that take a time: an ISO date, milliseconds since 1970, or an offset from now. */

import { custom } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { parseIsoTime } from '../../base/text/time-text.js';
import { parseDuration } from '../../base/text/units.js';

/** A time of day must have a zone. Otherwise its meaning would depend on the machine. */
const ISO = /^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d))?$/;

/**
 * Parses "2026-12-24T18:00Z", "1798135200000", "1h" (in an hour) or "-10m" (ten minutes ago) into milliseconds
 * since 1970.
 * @throws NokvError NOKV_INVALID
 */
export function parseTime(text: string, nowMs: number): number {
  const ms = ISO.test(text)
    ? dateIn(text)
    : /^\d+$/.test(text)
      ? Number(text)
      : Math.round(nowMs + (text.startsWith('-') ? -1 : 1) * durationIn(text));
  if (Number.isSafeInteger(ms) && ms > 0) return ms;
  throw invalid(text);
}

function dateIn(text: string): number {
  const ms = parseIsoTime(text);
  if (!Number.isNaN(ms)) return ms;
  throw new NokvError('NOKV_INVALID', `Cannot read time "${text}": there is no such date or time`, {
    details: { text },
    hint: 'Check the month, the day and the time of day. The order is year-month-day',
  });
}

function durationIn(text: string): number {
  try {
    return parseDuration(text.replace(/^[+-]/, ''));
  } catch {
    throw invalid(text);
  }
}

function invalid(text: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot read time "${text}"`, {
    details: { text },
    hint: 'Write it with a time zone, like 2026-12-24T18:00Z, as milliseconds since 1970, or as an offset from now: 1h, -10m',
  });
}

/** A flag that parses a time into milliseconds since 1970. */
export const timeFlag = custom<number>({
  helpValue: 'TIME',
  parse: (text) => Promise.resolve(parseTime(text, Date.now())),
});

/** `--as-of` for the commands that read rows from a cluster. */
export const readTimeFlag = timeFlag({
  description:
    'with --cluster, read the snapshot at this time, within the history window: -5m, a date, or milliseconds since 1970 (default: ' +
    'now)',
  env: 'NOKV_READ_AS_OF',
});

/** `--as-of` for the commands that compute a digest. Unlike the time of a read, it may be in the future. */
export const digestTimeFlag = timeFlag({
  description:
    'include the rows that are live at this time: a date, milliseconds since 1970, or an offset from now, such as ' +
    '2h for the future or -5m for the past (default: now)',
  env: 'NOKV_VERIFY_AS_OF',
});
