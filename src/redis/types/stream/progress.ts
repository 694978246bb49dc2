/**
 * How far a group has read: its "entries-read" and "lag". They are unknown in the cases in which Redis 7.4 does not
 * know them, mostly when XDEL has left a gap ahead of the group.
 */

import type { Group } from './group.js';
import type { StreamId } from './stream-id.js';
import type { Stream } from './stream.js';

/** Moves the group to the next entry. */
export function advance(stream: Stream, group: Group, id: StreamId): void {
  const isNext = group.lastId >= stream.firstId && !hasGapFrom(stream, group.lastId);
  if (group.entriesRead !== undefined && isNext) group.entriesRead++;
  else group.entriesRead = addedUpTo(stream, id);
  group.lastId = id;
}

/** Entries that the group has yet to get. */
export function lagOf(stream: Stream, { entriesRead, lastId }: Group): bigint | undefined {
  const { length, firstId, maxDeletedId } = stream;
  if (stream.entriesAdded === 0n || length === 0) return 0n;
  if (lastId < firstId && maxDeletedId < firstId) return BigInt(length);
  const read = entriesRead !== undefined && !hasGapFrom(stream, lastId) ? entriesRead : addedUpTo(stream, lastId);
  return read === undefined ? undefined : stream.entriesAdded - read;
}

function hasGapFrom({ length, maxDeletedId }: Stream, id: StreamId): boolean {
  return length > 0 && maxDeletedId > 0n && maxDeletedId >= id;
}

/** How many entries were ever added up to this id. It is known at the two ends of the stream only. */
export function addedUpTo(stream: Stream, id: StreamId): bigint | undefined {
  const { length, firstId, lastId, entriesAdded } = stream;
  if (id > lastId) return undefined;
  if (length === 0) return entriesAdded;
  if (id > 0n && id < stream.maxDeletedId) return undefined;
  if (id === lastId) return entriesAdded;
  if (id > firstId || hasGapFrom(stream, firstId)) return undefined;
  return entriesAdded - BigInt(id === firstId ? length - 1 : length);
}
