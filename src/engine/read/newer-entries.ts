/**
 * Checks whether a range was written after a given version. Only memtables and tables with a higher maximum version are
 * read.
 */

import { assert } from '../../base/assert.js';
import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { userKeyOf } from '../key.js';
import type { ReadState } from '../read-state/read-view.js';

/** A leader looks up each of these keys without a pause. */
export const PUT_KEYS_MAX = 10_000;

/**
 * True if the encoded range [lower, upper) has an entry with a version above `since`. A delete counts as a write, but
 * expiry does not. Only the entries for which `counts` returns true are considered.
 * @throws CorruptionError, IoError
 */
export function hasNewerEntry(
  state: ReadState,
  lower: Uint8Array,
  upper: Uint8Array,
  since: number,
  counts?: (entry: EntryCursor) => boolean,
): boolean {
  for (const { memtable } of [state.active, ...state.sealed]) {
    if (memtable.maxVersion() <= since) continue;
    if (findsNewer(state, memtable.newCursor(), lower, upper, since, counts)) return true;
  }
  const { l0, levels } = state.tree;
  for (const { meta, reader } of [...l0, ...levels.flatMap(({ tables }) => tables)]) {
    if (meta.maxVersion <= since) continue;
    const isBeside =
      compareBytes(meta.upper, 0, meta.upper.length, lower, 0, lower.length) <= 0 ||
      compareBytes(upper, 0, upper.length, meta.lower, 0, meta.lower.length) <= 0;
    if (isBeside) continue;
    if (findsNewer(state, reader.newCursor(), lower, upper, since, counts)) return true;
  }
  return false;
}

/**
 * Returns the user keys of an encoded range that have an entry above `since`. Returns undefined if one of those entries
 * is a delete or has expired by the wall time `atMs`, or if there are more than PUT_KEYS_MAX keys.
 * @throws CorruptionError, IoError
 */
export function keysPutSince(
  state: ReadState,
  { lower, upper }: { readonly lower: Uint8Array; readonly upper: Uint8Array },
  since: number,
  atMs: number,
): Uint8Array[] | undefined {
  const keys: Uint8Array[] = [];
  const endsSearch = ({ kind, expiresAt, keyBytes, keyStart, keyLength }: EntryCursor): boolean => {
    const [key, last] = [userKeyOf(keyBytes.subarray(keyStart, keyStart + keyLength)), keys.at(-1)];
    if (last === undefined || compareArrays(key, last) !== 0) keys.push(key);
    const hasExpired = expiresAt !== NO_EXPIRY && expiresAt <= atMs;
    return kind === KIND_DELETE || hasExpired || keys.length > PUT_KEYS_MAX;
  };
  return hasNewerEntry(state, lower, upper, since, endsSearch) ? undefined : keys;
}

function findsNewer(
  state: ReadState,
  cursor: EntryCursor,
  lower: Uint8Array,
  upper: Uint8Array,
  since: number,
  counts: ((entry: EntryCursor) => boolean) | undefined,
): boolean {
  try {
    cursor.seek(lower, 0, lower.length);
    for (let steps = 1; cursor.valid; stepOverOld(state, cursor, since, steps++)) {
      const { keyBytes, keyStart, keyLength } = cursor;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) return false;
      if (cursor.version > since && counts?.(cursor) !== false) return true;
    }
    return false;
  } finally {
    cursor.close();
  }
}

/**
 * Moves a cursor over sources of `state` to its next entry, or past a dead range that has no version above `since`. A
 * transaction that has read the head of a queue would otherwise pass all its deletes again at the commit. `steps`
 * counts the calls.
 */
export function stepOverOld({ deadRanges }: ReadState, cursor: EntryCursor, since: number, steps: number): void {
  const { strideKeys, checkGate } = deadRanges.settings;
  const known =
    steps % strideKeys === 0
      ? deadRanges.find(cursor.keyBytes, cursor.keyStart, cursor.keyLength, {
          seqMax: Infinity,
          versionMax: since,
          nowMs: Infinity,
        })
      : undefined;
  if (known === undefined) {
    cursor.next();
    return;
  }
  if (checkGate !== undefined) checkAllOld(cursor, known.upper, since);
  cursor.seek(known.upper, 0, known.upper.length);
}

function checkAllOld(cursor: EntryCursor, upper: Uint8Array, since: number): void {
  for (; cursor.valid; cursor.next()) {
    if (compareBytes(cursor.keyBytes, cursor.keyStart, cursor.keyLength, upper, 0, upper.length) >= 0) return;
    assert(cursor.version <= since, 'dead ranges: a skip hides a newer entry');
  }
}
