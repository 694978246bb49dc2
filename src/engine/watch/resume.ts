/** Turns a resume token into a position, and verifies it against the log so that no change is skipped. */

import { behind, foreignToken, historyGone, type Place, placeOf } from '../changes/place.js';
import type { DbParts } from '../parts.js';
import { endOf, GONE, type LogReader, memtableOf } from './log-reader.js';

/** @throws NokvError NOKV_INVALID, NOKV_HISTORY_GONE; CorruptionError, IoError */
export function placeAfter(parts: DbParts, reader: LogReader, token: string): Place {
  const place = placeOf(token);
  const { history } = parts.core;
  if (!history.covers(place)) throw historyGone(place, GONE);
  const end = endOf(parts, place.log);
  if (end === undefined) throw historyGone(place, GONE);
  if (place.bytes > end) throw historyGone(place, 'its change was lost in a power failure');
  if (!isIn(parts, reader, place, end)) throw foreignToken('it belongs to another database');
  return place;
}

/** True if the log up to `place` is the one that the token was issued from. */
function isIn(parts: DbParts, reader: LogReader, place: Place, end: number): boolean {
  if (place.bytes === 0) return reader.start(place.log).chain === place.chain;
  if (memtableOf(parts, place.log) !== undefined) return isInMemory(reader, place, end);
  if (place.bytes === end) return parts.core.history.find(place.log)?.chain === place.chain && place.skip === 0;
  return reader.isRecordAt(place) && isEntry(reader, place);
}

function isInMemory(reader: LogReader, place: Place, end: number): boolean {
  let at = reader.start(place.log);
  while (at.bytes < place.bytes) at = behind(reader.recordAt(at));
  if (at.bytes !== place.bytes || at.chain !== place.chain) return false;
  return at.bytes === end ? place.skip === 0 : isEntry(reader, place);
}

/** True if the token's `skip` falls on an entry boundary. */
function isEntry(reader: LogReader, place: Place): boolean {
  if (place.skip === 0) return true;
  let isFound = false;
  reader.entriesOf(reader.recordAt(place), ({ from }, at) => {
    isFound ||= at + from === place.bytes + place.skip;
  });
  return isFound;
}
