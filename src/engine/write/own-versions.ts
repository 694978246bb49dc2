/**
 * Has an application given versions to its rows? When they are lower than the number of writes, no metadata tells. So entries are read:
 * all of a small database, and some of every table of a large one. A second or so at most.
 */
import { MergingCursor } from '../iterators/merging.js';
import type { ReadState } from '../read/read-view.js';
import { openSources } from '../read/sources.js';

const ENTRIES_MAX = 1_000_000;

/** Versions from `foreign` on are somebody else's. @throws CorruptionError, IoError */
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
