/**
 * A position in the stream of changes, which is ordered like the write-ahead log, and the resume token that encodes it.
 *
 *   token = log . bytes . chain . skip        integers in base 36: "5.1jk.1b2c3d4.0"
 *
 * `chain` is the log's running checksum over everything before the position (base/record-log/record-log.ts). A token
 * therefore matches only the database that issued it, and copies that share its history up to that point. A token for
 * records that a power loss dropped does not match either.
 */

import { NokvError, typeError } from '../../base/errors.js';
import { FILE_NUMBER_MAX } from '../../base/limits.js';
import { LOG_BYTES_MAX, LOG_HEADER_BYTES } from '../../base/record-log/record-log.js';

export interface Place {
  /** Number of the log segment. */
  readonly log: number;
  /**
   * The offset of a record in the segment, or of the segment's end. 0 means before the ingest that precedes the
   * segment's records.
   */
  readonly bytes: number;
  /** The value of the checksum chain at that offset. At the start of a segment, this is the header's value. */
  readonly chain: number;
  /** How many bytes of the record, including its header, have already been delivered. 0 means none. */
  readonly skip: number;
}

export function startOf(log: number, headerChain: number): Place {
  return { log, bytes: LOG_HEADER_BYTES, chain: headerChain, skip: 0 };
}

/** Returns the position after a record. */
export function behind({
  log,
  end: bytes,
  after: chain,
}: {
  readonly log: number;
  readonly end: number;
  readonly after: number;
}): Place {
  return { log, bytes, chain, skip: 0 };
}

/** True if `a` is before `b`. `b` must be a position between records. */
export function isBefore(a: Pick<Place, 'log' | 'bytes'>, b: Pick<Place, 'log' | 'bytes'>): boolean {
  return a.log < b.log || (a.log === b.log && a.bytes < b.bytes);
}

export function tokenOf({ log, bytes, chain, skip }: Place): string {
  return `${log.toString(36)}.${bytes.toString(36)}.${chain.toString(36)}.${skip.toString(36)}`;
}

const TOKEN = /^([0-9a-z]{1,11})\.([0-9a-z]{1,7})\.([0-9a-z]{1,7})\.([0-9a-z]{1,7})$/;

/** Parses a token. @throws TypeError unless it is a string; NokvError NOKV_INVALID if it is malformed */
export function placeOf(token: string): Place {
  if (typeof token !== 'string') throw typeError('Cannot watch: a token must be a string');
  const numbers = (TOKEN.exec(token) ?? []).slice(1).map((digits) => parseInt(digits, 36));
  const [log = 0, bytes = 0, chain = 0, skip = 0] = numbers;
  const isOffset = bytes === 0 || (bytes >= LOG_HEADER_BYTES && bytes <= LOG_BYTES_MAX);
  const isPlace = log >= 1 && log <= FILE_NUMBER_MAX && isOffset;
  if (isPlace && chain <= 0xffff_ffff && skip <= LOG_BYTES_MAX) return { log, bytes, chain, skip };
  throw foreignToken('it is not a change token');
}

/** Returns the error for a token that is malformed or belongs to another database. */
export function foreignToken(why: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot watch after this token: ${why}`, {
    hint: 'Pass the token of a change from this database, unmodified',
  });
}

/** Returns the error for a position whose subsequent changes are no longer all available. */
export function historyGone(place: Place, why: string): NokvError {
  return new NokvError('NOKV_HISTORY_GONE', `Cannot resume after this token: ${why}`, {
    details: { token: tokenOf(place) },
  });
}
