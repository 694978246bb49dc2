/**
 * Finds small adjacent tables of a level that should be merged. Tables that move down one by one, such as those of a
 * process that opens, writes a little and closes, would otherwise stay small. Each costs a file, an index and time at
 * every open.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { GIB, MIB } from '../../base/limits.js';
import type { TableMeta } from '../sst/table-meta.js';

/** Tables that one merge takes. */
const GROUP_MAX = 64;
/** What an entry may take in a table beside its key and value, bytes. */
const ENTRY_OVERHEAD_MAX = 48;

/** The maximum total size of tables that are merged into a single output. */
const MERGED_BYTES_MAX = 3 * GIB;

export interface JoinRule {
  /** The minimum number of tables in a group. */
  readonly countMin: number;
  /** The maximum share of the group's size that one table may have. */
  readonly largestMax: number;
  /** An ingested table of this size is left alone. */
  readonly ingestedBytesMax: number;
}

/**
 * The automatic rule. A merge at least doubles the size of a byte's table, which bounds write amplification
 * logarithmically.
 *
 * It spares the tables of a bulk load, which arrive out of order. A merged table would span the gaps between them, so
 * the tables that fill those gaps would miss the last level, and compaction would rewrite most of the load.
 */
export const WORTH_IT: JoinRule = { countMin: 8, largestMax: 0.5, ingestedBytesMax: 4 * MIB };
/** The rule for manual compaction. */
export const ALL: JoinRule = { countMin: 2, largestMax: 1, ingestedBytesMax: Infinity };

/**
 * Yields groups of adjacent `tables` (a whole sorted level) that fit into one table of `tableBytes`. No group includes
 * or spans a table that `mayJoin` rejects. Each group is the longest that the rule allows from its first table, and
 * groups may overlap. The tables of the deeper levels (`below`) in the gaps between a group's tables may total at most
 * one table: the merged table will overlap them and force their rewrite, which the separate tables would not.
 */
export function* smallNeighbours(
  tables: readonly TableMeta[],
  below: readonly (readonly TableMeta[])[],
  tableBytes: number,
  { countMin, largestMax, ingestedBytesMax }: JoinRule,
  mayJoin: (table: TableMeta) => boolean = () => true,
): Generator<TableMeta[], void, void> {
  // Computed lazily, because most levels have full tables and never need it.
  let gaps: number[][] | undefined;
  for (let first = 0; first + countMin <= tables.length; first++) {
    let bytes = 0;
    let gapBytes = 0;
    let largest = 0;
    let end = first;
    for (let i = first; i < Math.min(tables.length, first + GROUP_MAX); i++) {
      const table = tables[i] as TableMeta;
      const size = bytesAtMost(table);
      if (!mayJoin(table) || (table.seqBase !== undefined && size >= ingestedBytesMax)) break;
      bytes += size;
      if (bytes > tableBytes) break;
      if (i > first) {
        gaps ??= below.map((level) => gapsBefore(tables, level));
        for (const gap of gaps) gapBytes += gap[i] as number;
      }
      if (gapBytes > tableBytes) break;
      largest = Math.max(largest, size);
      if (largest <= largestMax * bytes) end = i + 1;
    }
    if (end - first >= countMin) yield tables.slice(first, end);
  }
}

/**
 * Returns, for each table, the bytes of the tables of `below` that lie entirely in the gap between it and its
 * predecessor.
 */
function gapsBefore(tables: readonly TableMeta[], below: readonly TableMeta[]): number[] {
  let at = 0;
  return tables.map(({ lower }, i) => {
    const end = tables[i - 1]?.upper;
    let bytes = 0;
    for (let next = below[at]; next !== undefined; next = below[++at]) {
      if (compareArrays(next.upper, lower) > 0) break;
      if (end !== undefined && compareArrays(end, next.lower) <= 0) bytes += next.bytes;
    }
    return bytes;
  });
}

/**
 * Returns true if the tables fit into one even if nothing is dropped. A table is limited to 3.5 GiB, including filter
 * and index.
 */
export function fitOneTable(tables: readonly TableMeta[]): boolean {
  return tables.reduce((sum, table) => sum + bytesAtMost(table), 0) <= MERGED_BYTES_MAX;
}

/**
 * An upper bound for the table's size after a rewrite, even without compression. A merged table is never split, so it
 * must not grow large.
 */
function bytesAtMost(table: TableMeta): number {
  const entries = table.entries + table.rangeTombstones;
  return Math.max(table.bytes, table.rawBytes + ENTRY_OVERHEAD_MAX * entries);
}
