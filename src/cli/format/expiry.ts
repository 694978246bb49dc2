/** Formats the expiry time of a row. */
import { formatTime } from '../../base/text/time-text.js';
import { formatDuration } from '../../base/text/units.js';

/** Returns text such as "expires 2026-12-18T04:19:14.000Z, in 9 m 58 s". Both arguments are milliseconds since 1970. */
export function formatExpiry(expiresAt: number, nowMs: number): string {
  return `expires ${formatTime(expiresAt)}, in ${formatDuration(Math.max(0, expiresAt - nowMs))}`;
}
