/**
 * Formats sizes (in IEC units), durations and counts for people, and parses durations. The size parser is in
 * base/text/byte-size.ts.
 */

import { NokvError } from '../errors.js';
import { splitNumber } from './byte-size.js';
import { formatCount } from './number-format.js';

export { formatBytes, formatCount } from './number-format.js';

const MS_OF_UNIT: Readonly<Record<string, number>> = {
  us: 0.001,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Formats a count with its noun: "1 table", "1,204 entries". */
export function formatCountOf(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}

/** Milliseconds as "0.21 ms", "38 ms", "1.4 s", "2 m 10 s", "3 h 5 m", "4 d 2 h". */
export function formatDuration(ms: number): string {
  if (ms < 0.995) return `${ms.toFixed(2)} ms`;
  if (ms < 9.95) return `${ms.toFixed(1)} ms`;
  if (ms < 999.5) return `${ms.toFixed(0)} ms`;
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 3600) return `${Math.floor(seconds / 60)} m ${seconds % 60} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 1440) return `${Math.floor(minutes / 60)} h ${minutes % 60} m`;
  const hours = Math.round(minutes / 60);
  return `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** Formats milliseconds exactly, and as `parseDuration` reads them: "200ms", "90s", "1h". */
export function durationArgument(ms: number): string {
  if (ms === 0) return '0';
  const unit = Object.entries(MS_OF_UNIT).findLast(([, size]) => size >= 1 && ms % size === 0);
  return unit === undefined ? `${ms}ms` : `${ms / unit[1]}${unit[0]}`;
}

/** Formats `part` of `whole` as "31%", or as "-" if `whole` is 0. */
export function formatPercent(part: number, whole: number): string {
  return whole === 0 ? '-' : `${((100 * part) / whole).toFixed(0)}%`;
}

/** Parses "250ms", "1.5s" or "10m" into milliseconds. @throws NokvError NOKV_INVALID */
export function parseDuration(text: string): number {
  const { value, unit } = splitNumber(text) ?? {};
  const factor = value === 0 && unit === '' ? 1 : MS_OF_UNIT[unit ?? '?'];
  const ms = (value ?? NaN) * (factor ?? NaN);
  if (Number.isFinite(ms)) return ms;
  const message = `Cannot read duration "${text}": write a number and a unit: us, ms, s, m (minutes), h or d`;
  throw new NokvError('NOKV_INVALID', message, { details: { text } });
}
