/**
 * Scans the raw entries of all column families, including old versions and deletes, newest first for each key. This is
 * for debugging and for tools that need history; ordinary reads use scan.ts. Range tombstones are not entries, and are
 * not included.
 */

import { KIND_DELETE, KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { decodeUserKey, userKeyLength } from '../key.js';
import { begun, type Hold } from '../read-state/read-view.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** One stored entry, as `Db.storedEntries` yields it. The caller owns its arrays. */
export interface StoredEntry {
  /** The number of the column family. The engine has hidden families besides the three public ones. */
  readonly family: number;
  /** The stored key, without its column family. */
  readonly key: Uint8Array;
  /** The custom version of the write, or else its sequence number. */
  readonly version: number;
  /** The sequence number of the write. */
  readonly seq: number;
  /** Whether the entry sets or deletes the key. */
  readonly kind: 'put' | 'del';
  /** The expiry time in milliseconds since 1970, or 0 if the entry does not expire. */
  readonly expiresAt: number;
  /** The value, or undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** True if the value lies in the value log. */
  readonly isSeparated: boolean;
}

/**
 * Yields the cursor's entries. The generator releases `hold` when it ends or is returned from, and stops early if the
 * database does.
 */
export function storedEntries(
  cursor: EntryCursor,
  valueLog: ValueLogReader,
  hold: Hold,
): Generator<StoredEntry, void, void> {
  return begun(entriesOf(cursor, valueLog, hold));
}

function* entriesOf(
  cursor: EntryCursor,
  valueLog: ValueLogReader,
  hold: Hold,
): Generator<StoredEntry | undefined, void, void> {
  try {
    yield undefined;
    if (hold.isReleased) return;
    for (cursor.first(); cursor.valid; cursor.next()) {
      const { keyBytes, keyStart, keyLength, kind } = cursor;
      const key = new Uint8Array(userKeyLength(keyBytes, keyStart, keyLength));
      decodeUserKey(keyBytes, keyStart, keyLength, key, 0);
      yield {
        family: keyBytes[keyStart] as number,
        key,
        version: cursor.version,
        seq: cursor.seq,
        kind: kind === KIND_DELETE ? 'del' : 'put',
        expiresAt: cursor.expiresAt,
        value: kind === KIND_DELETE ? undefined : valueOf(cursor, valueLog),
        isSeparated: kind === KIND_VALUE_POINTER,
      };
      if (hold.isReleased) return;
    }
  } finally {
    hold.release();
  }
}

function valueOf(cursor: EntryCursor, valueLog: ValueLogReader): Uint8Array {
  if (cursor.kind === KIND_VALUE_POINTER) return valueLog.read(cursor.valueBytes, cursor.valueStart);
  return cursor.valueBytes.slice(cursor.valueStart, cursor.valueStart + cursor.valueLength);
}
