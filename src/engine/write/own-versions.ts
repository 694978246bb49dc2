/**
 * Detects whether an application has written managed versions. Metadata cannot reveal versions that are lower than the sequence
 * numbers, so this reads entries: all of a small database, or a sample from every table of a large one. It takes about a second
 * at most.
 */
import { MergingCursor } from '../iterators/merging.js';
import type { ReadState } from '../read/read-view.js';
import { openSources } from '../read/sources.js';

const ENTRIES_MAX = 1_000_000;

/** Versions at or above `foreign` are not the application's, and are ignored. @throws CorruptionError, IoError */
export function hasOwnVersions(
  state: ReadState,
  foreign: number,
  entriesMax = ENTRIES_MAX,
): boolean {
  const tables = state.tree.version.levels.flat();
  const entries = tables.reduce((sum, meta) => sum + meta.entries, 0);
  const cursor = new MergingCursor(openSources(state));
  let left = entriesMax;
  const isFound = (): boolean => {
    for (; cursor.valid && left > 0; cursor.next(), left--) {
      if (cursor.version !== cursor.seq && cursor.version < foreign) return true;
    }
    return false;
  };
  try {
    cursor.first();
    if (entries <= entriesMax) {
      left = Infinity;
      return isFound();
    }
    return tables.some(({ lower }) => {
      left = entriesMax / tables.length;
      cursor.seek(lower, 0, lower.length);
      return isFound();
    });
  } finally {
    cursor.close();
  }
}
