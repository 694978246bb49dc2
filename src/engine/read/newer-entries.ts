/** Checks whether a range was written after a given version. Only memtables and tables with a higher maximum version are read. */
import { compareBytes } from '../../base/bytes.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { ReadState } from './read-view.js';

/**
 * True if the encoded range [lower, upper) has an entry with a version above `since`. A delete counts as a write, but expiry does
 * not.
 * @throws CorruptionError, IoError
 */
export function hasNewerEntry(
  state: ReadState,
  lower: Uint8Array,
  upper: Uint8Array,
  since: number,
): boolean {
  for (const { memtable } of [state.active, ...state.sealed]) {
    if (memtable.maxVersion() <= since) continue;
    if (findsNewer(memtable.newCursor(), lower, upper, since)) return true;
  }
  const { runs, levels } = state.tree;
  for (const { meta, reader } of [...runs, ...levels.flatMap(({ tables }) => tables)]) {
    if (meta.maxVersion <= since) continue;
    const isBeside =
      compareBytes(meta.upper, 0, meta.upper.length, lower, 0, lower.length) <= 0 ||
      compareBytes(upper, 0, upper.length, meta.lower, 0, meta.lower.length) <= 0;
    if (isBeside) continue;
    if (findsNewer(reader.newCursor(), lower, upper, since)) return true;
  }
  return false;
}

function findsNewer(
  cursor: EntryCursor,
  lower: Uint8Array,
  upper: Uint8Array,
  since: number,
): boolean {
  try {
    for (cursor.seek(lower, 0, lower.length); cursor.valid; cursor.next()) {
      const { keyBytes, keyStart, keyLength } = cursor;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) return false;
      if (cursor.version > since) return true;
    }
    return false;
  } finally {
    cursor.close();
  }
}
