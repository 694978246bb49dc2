/**
 * Selects the sources that a scan merges, and opens the general cursor of each: memtables first, then the sorted runs,
 * newest first.
 */

import { KIB } from '../../base/limits.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { ReadState } from '../read-state/read-view.js';
import type { ScanSpan } from '../sst/scan-span.js';
import type { TableCursorOptions } from '../sst/table-cursor.js';
import { LevelCursor } from '../tree/level-cursor.js';
import type { Level, OpenTable, TreeVersion } from '../tree/tree-version.js';

/** Small enough that the data stays in the CPU cache until its values are copied. */
const READAHEAD_BYTES = 64 * KIB;

/**
 * Returns the sorted runs that may have entries within `span`. @throws CorruptionError, IoError if a filter has to be
 * read
 */
export function sortedRunsFor({ sortedRuns, pruning }: TreeVersion, span: ScanSpan): Level[] {
  const selected: Level[] = [];
  for (const sortedRun of sortedRuns) if (pruning.levelMayHold(sortedRun, span)) selected.push(sortedRun);
  return selected;
}

/**
 * The caller must retain `state` while it uses the cursors, and must use them only within `span`, if given. A cursor
 * opens a table only when it reaches it.
 * @throws CorruptionError, IoError
 */
export function openSources(state: ReadState, span?: ScanSpan): EntryCursor[] {
  const { tree } = state;
  const sortedRuns = span === undefined ? tree.sortedRuns : sortedRunsFor(tree, span);
  if (span !== undefined) tree.l0Seeks.count(sortedRuns);
  return openCursors(state, sortedRuns, Number.POSITIVE_INFINITY);
}

/** Like `openSources`, for sorted runs that the caller has selected. `rows` is the most that the caller will read. */
export function openCursors(state: ReadState, sortedRuns: readonly Level[], rows: number): EntryCursor[] {
  const { tree } = state;
  const sources: EntryCursor[] = [state.active.memtable.openCursor()];
  for (const { memtable } of state.sealed) sources.push(memtable.openCursor());
  for (const sortedRun of sortedRuns) {
    // Assume that the rows are spread over the sorted runs in proportion to their size.
    const expectedBytes = rows < Number.POSITIVE_INFINITY ? (rows * sortedRun.dataBytes) / tree.entries : undefined;
    sources.push(cursorOver(sortedRun, { readaheadBytes: READAHEAD_BYTES, expectedBytes }));
  }
  return sources;
}

function cursorOver({ tables, metas }: Level, options: TableCursorOptions): EntryCursor {
  return new LevelCursor(metas, (index) => (tables[index] as OpenTable).reader.newCursor(options));
}
