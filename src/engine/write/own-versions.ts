/**
 * Detects whether an application has written managed versions. Metadata cannot reveal versions that are lower than the
 * sequence numbers, so this reads entries: all of a small database, or a sample from every table of a large one. It
 * takes about a second at most.
 */

import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import { MergingCursor } from '../iterators/merging.js';
import type { ReadState } from '../read-state/read-view.js';
import { openSources } from '../read/sources.js';

const ENTRIES_MAX = 1_000_000;

/** Versions at or above `foreign` are not the application's, and are ignored. @throws CorruptionError, IoError */
export function* hasOwnVersions(state: ReadState, foreign: number, entriesMax = ENTRIES_MAX): SlicedWork<boolean> {
  const tables = state.tree.version.levels.flat();
  const entries = tables.reduce((sum, meta) => sum + meta.entries, 0);
  const cursor = new MergingCursor(openSources(state));
  let left = entriesMax;
  let [bytes, reported] = [0, 0];
  function* isFound(): SlicedWork<boolean> {
    for (; cursor.valid && left > 0; cursor.next(), left--) {
      if (cursor.version !== cursor.seq && cursor.version < foreign) return true;
      bytes += cursor.keyLength + cursor.valueLength;
      if (bytes - reported >= SLICE_BYTES) yield (reported = bytes);
    }
    return false;
  }
  try {
    cursor.first();
    if (entries <= entriesMax) {
      left = Infinity;
      return yield* isFound();
    }
    for (const { lower } of tables) {
      left = entriesMax / tables.length;
      cursor.seek(lower, 0, lower.length);
      if (yield* isFound()) return true;
    }
    return false;
  } finally {
    cursor.close();
  }
}
