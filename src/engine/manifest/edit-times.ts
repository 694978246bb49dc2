/**
 * Selects the wall times of the manifest's edits that show how far the clock had come before an open
 * (compaction/trusted-clock.ts). A time counts only while no later edit has an earlier one, because that proves that
 * the clock was set back.
 */

import type { VersionEdit } from './version-edit.js';
import type { Version } from './version.js';

/** The clock of a process that has just opened a workdir is trusted once it has held for this long. */
export const OPEN_HOLD_MS = 300_000;
/** Of the times that lie closer together, only the first and the last are kept. */
const SPACING_MS = 60_000;

/**
 * Returns the ascending times that count after an edit at `timeMs`. They are at most seven, because older ones are not
 * needed.
 */
export function timesAfter(times: readonly number[], timeMs: number): number[] {
  const needed = provenTimeOf(times, timeMs);
  const kept = times.filter((ms) => ms >= needed && ms < timeMs);
  if ((kept.at(-1) ?? 0) - (kept.at(-2) ?? -Infinity) < SPACING_MS) kept.pop();
  return [...kept, timeMs];
}

/** Returns the newest time that the clock has confirmed for long enough, or 0 if there is none. */
export function provenTimeOf(times: readonly number[], nowMs: number): number {
  return times.findLast((ms) => ms <= nowMs - OPEN_HOLD_MS) ?? 0;
}

/**
 * Returns empty edits that carry the times into a rewritten manifest. Without a boot id, each open rewrites the
 * manifest, and a program that starts every minute would otherwise never find a time that is old enough to free its
 * expired rows.
 */
export function carriedTimes(times: readonly number[], { levels }: Version): VersionEdit[] {
  const hasExpiry = levels.flat().some(({ earliestExpiry }) => earliestExpiry !== 0);
  return hasExpiry ? times.map((timeMs) => ({ timeMs, reason: 'earlier time' })) : [];
}
