/** Opens the cursors that a scan merges: one for each memtable, L0 run and level that may have matching entries, newest first. */
import { KIB } from '../../base/limits.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { RunCursor } from '../iterators/run-cursor.js';
import type { ReadState } from './read-view.js';
import type { ScanSpan } from './scan-span.js';
import type { TableCursorOptions } from '../sst/table-cursor.js';
import { dataBytes } from '../table-meta.js';
import type { Level, OpenTable } from '../tree-version.js';

/** Small enough that the data stays in the CPU cache until its values are copied. */
const READAHEAD_BYTES = 64 * KIB;

/**
 * The caller must retain `state` while it uses the cursors, and must use them only within `span`, if given. `rows` is the most
 * that the caller will read. If this function throws, it leaves no cursor open.
 * @throws CorruptionError, IoError
 */
export function openSources(
  state: ReadState,
  span?: ScanSpan,
  rows = Number.POSITIVE_INFINITY,
): EntryCursor[] {
  const { runs, disjointRuns, levels, pruning, l0Seeks, entries } = state.tree;
  // Assume that the rows are spread over the tables in proportion to their size.
  const optionsFor = (bytes: number): TableCursorOptions => ({
    readaheadBytes: READAHEAD_BYTES,
    expectedBytes: rows < Number.POSITIVE_INFINITY ? (rows * bytes) / entries : undefined,
  });
  const sources: EntryCursor[] = [state.active.memtable.openCursor()];
  try {
    for (const memtable of state.sealed) sources.push(memtable.memtable.openCursor());
    const memtables = sources.length;
    // If the L0 tables are disjoint, treat them as one sorted run, so that each is opened only when the cursor reaches it.
    const sorted = disjointRuns === undefined ? levels : [disjointRuns, ...levels];
    for (const run of disjointRuns === undefined ? runs : []) {
      if (span === undefined || pruning.mayHold(run, span))
        sources.push(run.reader.newCursor(optionsFor(dataBytes(run.meta))));
    }
    let deeperRuns = 0;
    for (const level of sorted) {
      if (span !== undefined && !pruning.levelMayHold(level, span)) continue;
      sources.push(cursorOver(level, optionsFor(level.dataBytes)));
      if (level.number > 0) deeperRuns++;
    }
    if (span !== undefined) l0Seeks.count(sources.length - memtables - deeperRuns, deeperRuns);
    return sources;
  } catch (error) {
    // Each cursor pins its table's index until it is closed, and the caller will never see these cursors.
    for (const source of sources) source.close();
    throw error;
  }
}

function cursorOver(level: Level, options: TableCursorOptions): EntryCursor {
  const { tables, metas } = level;
  return new RunCursor(metas, (index) => (tables[index] as OpenTable).reader.newCursor(options));
}
