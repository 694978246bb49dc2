/** Reads as of a time that is over: which version was the newest then. Pure. */
import { NokvError } from '../../base/errors.js';
import type { ReadMoment } from '../../rpc/messages/calls.js';
import { lastTimestampOf } from '../region/timestamp.js';
import { type ReadTimes, TIME_UNKNOWN } from './region-reader.js';

/**
 * Whoever writes later does so at a later time of the region: so that has to have passed the moment. `safePoint`: older versions may be
 * gone. @throws NokvError NOKV_INVALID for a time that is to come, NOKV_CHANGED for one that is too long ago
 */
export function pastMoment(
  asked: ReadMoment,
  times: ReadTimes,
  safePoint: number,
): ReadMoment | typeof TIME_UNKNOWN {
  const { timeMs } = asked;
  let at = asked;
  if (at.version === 0) {
    if (timeMs > times.leaderMs) {
      throw new NokvError('NOKV_INVALID', 'Cannot read: that time is to come');
    }
    if (timeMs >= times.regionMs) return TIME_UNKNOWN;
    at = { version: lastTimestampOf(timeMs), timeMs, regionId: 0 };
  }
  if (at.version >= safePoint) return at;
  throw new NokvError('NOKV_CHANGED', 'Cannot read: the moment of this read is too long ago', {
    hint: 'A cluster keeps what was overwritten for ten minutes',
  });
}
