/**
 * Validates the commit of a member by the rules of engine/txn/conflicts.ts, from the keys and ranges that the member
 * has sent.
 */

import type { ConflictReason } from '../../../base/errors.js';
import type { RecentWrite, RecentWrites } from '../../../engine/concurrency/recent-writes.js';
import { hashEncodedKey, userKeyOf } from '../../../engine/key.js';
import type { KeySets } from '../operations.js';
import type { Conflict } from '../protocol.js';

/** `lastSeq` is the highest sequence number that the owner has given out. */
export function findConflict(
  recent: RecentWrites,
  lastSeq: number,
  sinceSeq: number,
  sets: KeySets,
): Conflict | undefined {
  // A snapshot beyond the owner's last write belongs to another history of the workdir.
  if (sinceSeq < recent.floor || sinceSeq > lastSeq) {
    return { reason: 'history', key: undefined, startTs: sinceSeq, conflictTs: recent.floor };
  }
  return (
    conflictWith(
      'write',
      sinceSeq,
      findInKeys(recent, sets.written, sinceSeq) ?? recent.findInSpans(sets.deleted, sinceSeq),
    ) ??
    conflictWith('read', sinceSeq, findInKeys(recent, sets.read, sinceSeq)) ??
    conflictWith('range', sinceSeq, recent.findInSpans(sets.scanned, sinceSeq))
  );
}

function findInKeys(recent: RecentWrites, keys: readonly Uint8Array[], sinceSeq: number): RecentWrite | undefined {
  for (const key of keys) {
    const found = recent.findKey(key, hashEncodedKey(key, 0, key.length), sinceSeq);
    if (found !== undefined) return found;
  }
  return undefined;
}

export function conflictWith(
  reason: ConflictReason,
  startTs: number,
  write: RecentWrite | undefined,
): Conflict | undefined {
  return write && { reason, key: userKeyOf(write.key), startTs, conflictTs: write.seq };
}
