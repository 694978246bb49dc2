/** Parses the expiry that the user has typed for a row. */

import { NokvError } from '../../../base/errors.js';
import { TEXT_TIME_MS_MAX } from '../../../base/text/time-text.js';
import { parseDuration } from '../../../base/text/units.js';
import { parseShownTime } from './readings.js';

const HINT = 'Write never, a duration such as 30m, 12h or 7d, or a time with a zone such as 2030-01-31 12:00:00Z';

/**
 * Returns milliseconds since 1970, or 0 for `never`. @throws NokvError NOKV_INVALID, also for a time that is not in the
 * future
 */
export function parseExpiry(text: string, nowMs: number): number {
  const invalid = (reason: string, hint = HINT): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot use the expiry: ${reason}`, { hint });
  if (text.trim().toLowerCase() === 'never') return 0;
  let expiresAt = parseShownTime(text);
  try {
    expiresAt ??= Math.ceil(nowMs + parseDuration(text.trim()));
  } catch {
    throw invalid('it is neither a duration nor a time with a zone');
  }
  if (expiresAt > TEXT_TIME_MS_MAX) throw invalid('it is beyond the range of dates');
  if (expiresAt > nowMs) return expiresAt;
  throw invalid('that time has passed', 'Give a later time, or delete the row');
}
