/**
 * Opens cursors over the rows of a range that are visible to a reader. The caller must retain the read state while it
 * uses a cursor.
 */

import { checkVersion } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { SEQ_MAX } from '../../base/limits.js';
import { MergingCursor } from '../iterators/merging.js';
import { VisibleCursor } from '../iterators/visible.js';
import type { ReadState } from '../read-state/read-view.js';
import { rangeOf, type ScanOptions } from '../requests.js';
import { BlockFeed, UNKNOWN_BYTES } from '../sst/block-feed.js';
import { ScanSpan } from '../sst/scan-span.js';
import { FlatCursor, type RowQuery } from '../tree/flat-cursor.js';
import { FlatSource } from '../tree/flat-source.js';
import { DeadKeys } from './dead-keys.js';
import { DeadSpans } from './dead-spans.js';
import { openCursors, sortedRunsFor } from './sources.js';

/**
 * The query sees entries up to `seqMax`, and evaluates expiry at `nowMs`. `options.snapshot` is ignored. @throws
 * RangeError
 */
export function rowQueryOf(options: ScanOptions, seqMax: number, nowMs: number): RowQuery {
  const { lower, upper } = rangeOf(familyOf(options), options);
  const versionMax = checkVersion(options.version) ?? SEQ_MAX;
  const limit = options.limit ?? Number.POSITIVE_INFINITY;
  return { lower, upper, seqMax, versionMax, nowMs, limit };
}

/** Opens the general cursor, which moves in both directions. @throws CorruptionError, IoError */
export function openVisible(state: ReadState, query: RowQuery): VisibleCursor {
  state.inDoubt?.checkRange(query);
  const { lower, upper, seqMax, versionMax, nowMs, limit } = query;
  const sortedRuns = sortedRunsFor(state.tree, new ScanSpan(lower, upper));
  state.tree.l0Seeks.count(sortedRuns);
  const merge = new MergingCursor(openCursors(state, sortedRuns, limit));
  const tombstones = state.rangeTombstones();
  const dead = new DeadKeys(state, sortedRuns, tombstones, query);
  const deadSpans = new DeadSpans(state, query, dead);
  return new VisibleCursor(merge, {
    lower,
    upper,
    seqMax,
    versionMax,
    nowMs,
    tombstones,
    dead,
    deadSpans,
  });
}

/** Opens the flat cursor, which is faster but moves only forward. @throws CorruptionError, IoError */
export function openFlat(state: ReadState, query: RowQuery): FlatCursor {
  state.inDoubt?.checkRange(query);
  const { lower, upper, limit } = query;
  const { entries, l0Seeks } = state.tree;
  const sortedRuns = sortedRunsFor(state.tree, new ScanSpan(lower, upper));
  const sources = [FlatSource.ofMemtable(0, state.active.memtable.openCursor())];
  for (const { memtable } of state.sealed) {
    sources.push(FlatSource.ofMemtable(sources.length, memtable.openCursor()));
  }
  for (const sortedRun of sortedRuns) {
    // Assume that the rows are spread over the sorted runs in proportion to their size.
    const expectedBytes =
      limit === Number.POSITIVE_INFINITY
        ? UNKNOWN_BYTES
        : Math.floor((Math.max(0, limit - 1) * sortedRun.dataBytes) / Math.max(1, entries));
    sources.push(FlatSource.ofSortedRun(sources.length, sortedRun, new BlockFeed(upper, expectedBytes)));
  }
  const tombstones = state.rangeTombstones();
  const dead = new DeadKeys(state, sortedRuns, tombstones, query);
  return new FlatCursor(
    sources,
    tombstones,
    query,
    () => l0Seeks.count(sortedRuns),
    dead,
    new DeadSpans(state, query, dead),
  );
}
