/** Formats numbers, sizes and times for the dashboard. */

import { formatBytes, formatCount } from '../../../base/text/number-format.js';

/** "512 B", "72.0 MiB", "240 MiB". */
export const bytesText = formatBytes;

/** Formats a count or a rate as a whole number: "88,213". */
export const countText = (count: number): string => formatCount(Math.round(count));

/** "4 s", "12 min", "3 h", "364 d". */
export function durationText(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 100) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 100) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 72 ? `${hours} h` : `${Math.round(hours / 24)} d`;
}

/** "0.26 ms", "16 ms", "2.1 s". */
export function latencyText(ms: number): string {
  return ms < 995 ? `${Number(ms.toPrecision(2))} ms` : `${Number((ms / 1000).toPrecision(2))} s`;
}

/** Formats a time of day in the browser's time zone, such as "14:05" or "14:05:30". */
export function clockText(wallMs: number, hasSeconds = false): string {
  const date = new Date(wallMs);
  const two = (value: number): string => String(value).padStart(2, '0');
  const seconds = hasSeconds ? `:${two(date.getSeconds())}` : '';
  return `${two(date.getHours())}:${two(date.getMinutes())}${seconds}`;
}

/**
 * Formats a size that a store has reported. A size of 0 means unknown: PD has no report yet, or the samples from which
 * the leader estimates the size have missed the region.
 */
export const sizeText = (bytes: number): string => (bytes === 0 ? '-' : bytesText(bytes));

/** The clocks of two machines may differ by this much without notice. */
const CLOCK_SKEW_MS_MAX = 60_000;

/**
 * Rounds a slightly negative age up to 0. Any other negative age stays, because a wrong clock must not make an old
 * backup look fresh.
 */
export const recordedAgeMs = (ms: number): number => (ms < -CLOCK_SKEW_MS_MAX ? ms : Math.max(0, ms));

/**
 * Formats the age of the last full backup and the lag of the change log, for the tiles of both pages. Null means
 * unknown.
 */
export function backupTexts(ageMs: number | null, lagMs: number | null): { full: string; log: string } {
  const textOf = (ms: number | null, word: string): string => {
    if (ms === null) return 'no record';
    return ms < 0 ? 'in the future' : `${durationText(ms)} ${word}`;
  };
  return { full: textOf(ageMs, 'ago'), log: textOf(lagMs, 'lag') };
}
