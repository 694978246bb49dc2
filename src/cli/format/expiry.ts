/** When a row is gone, as text: the time, and how long that is from now. */
import { formatDuration, formatTime } from './units.js';

/** "expires 2026-12-18T04:19:14.000Z, in 9 m 58 s". Both in wall milliseconds. */
export function formatExpiry(expiresAt: number, nowMs: number): string {
  return `expires ${formatTime(expiresAt)}, in ${formatDuration(Math.max(0, expiresAt - nowMs))}`;
}
