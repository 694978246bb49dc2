/**
 * Estimates how many bytes range deletes hide in older tables, values in the value log included. A range delete is one
 * small entry, so no size or count of its memtable or table shows what a compaction would free. The indexes give a
 * table's average row. A few large values among many small rows barely raise that average, so the first hidden rows are
 * read too. Policy: docs/internals/compaction.md.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { MIB, SEQ_MAX } from '../../base/limits.js';
import type { Retention } from '../compaction/drop-rules.js';
import { rangesMeet } from '../encoded-ranges.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import { estimateTableBytes } from '../estimate/range-estimate.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { TombstoneSet } from '../range-tombstones.js';
import { rawValueLogBytes } from '../sst/table-meta.js';
import type { Level, OpenTable, TreeVersion } from '../tree/tree-version.js';
import { pointerLength } from '../value-pointer.js';

/** Fewer hidden bytes than this do not justify a flush or a compaction. */
export const HIDDEN_BYTES_MIN = 8 * MIB;
/** The maximum number of ranges examined per memtable or table, because this code runs on the main thread. */
const FRAGMENTS_MAX = 2048;
/**
 * The entries that one estimate may read. A seek counts as SEEK_ENTRIES of them, and each KiB of a value as one more.
 */
const ENTRIES_MAX = 8192;
const SEEK_ENTRIES = 128;

type Tables = Pick<TreeVersion, 'l0' | 'levels'>;

/** A quick check: true if there is a range tombstone, and enough data that it could be worth reclaiming. */
export function mayHideMuch(tree: TreeVersion, active: LoggedMemtable): boolean {
  if (tree.tombstones.length === 0 && active.memtable.rangeTombstones.length === 0) return false;
  let bytes = 0;
  for (const { meta } of tree.tables()) bytes += meta.rawBytes + rawValueLogBytes(meta);
  return bytes >= HIDDEN_BYTES_MIN;
}

/**
 * True if the memtable's range tombstones hide much data that those in tables do not already hide. @throws
 * CorruptionError, IoError
 */
export function hidesMuch(tree: TreeVersion, active: LoggedMemtable): boolean {
  return hiddenBy(active.rangeTombstones(), tree, tree.tombstones) >= HIDDEN_BYTES_MIN;
}

export interface HidingTables {
  /** The hidden bytes by file number, for the tables whose range tombstones hide much data that no reader needs. */
  readonly bytes: ReadonlyMap<number, number>;
  /** True if more data can be reclaimed once a snapshot is closed. */
  readonly isPinned: boolean;
}

export class HiddenBytes {
  /** Each table is estimated once. If the estimate has become too high since, the table is merely compacted early. */
  readonly #known = new WeakMap<OpenTable, number>();

  /** @throws CorruptionError, IoError */
  ofTables(tree: TreeVersion, { pinnedSeqs, keepVersionsFrom }: Retention): HidingTables {
    const bytes = new Map<number, number>();
    let isPinned = false;
    const weigh = (table: OpenTable, older: Tables): void => {
      const { rangeTombstones, maxSeq, maxVersion } = table.meta;
      if (rangeTombstones === 0 || maxVersion > Math.max(maxSeq, keepVersionsFrom)) return;
      const hidden = this.#known.getOrInsertComputed(table, () => hiddenBy(table.tombstones(), older, []));
      if (hidden < HIDDEN_BYTES_MIN) return;
      if (maxSeq > (pinnedSeqs[0] ?? 0)) isPinned = true;
      else bytes.set(table.meta.fileNumber, hidden);
    };
    const { l0, levels } = tree;
    for (const [i, table] of l0.entries()) weigh(table, { l0: l0.slice(i + 1), levels });
    for (const [i, level] of levels.slice(0, -1).entries()) {
      const older = { l0: [], levels: levels.slice(i + 1) };
      for (const table of level.tables) weigh(table, older);
    }
    return { bytes, isPinned };
  }
}

function hiddenBy(deletes: TombstoneSet, older: Tables, except: readonly TombstoneSet[]): number {
  let bytes = 0;
  let left = FRAGMENTS_MAX;
  const budget = { entries: ENTRIES_MAX };
  for (const range of deletes.clip(undefined, undefined)) {
    const tables = [...older.l0, ...older.levels.flatMap((level) => tablesIn(level, range))];
    for (const table of tables) {
      const average = estimateTableBytes(table, range, except);
      bytes += Math.max(average, valueBytesIn(table, range, except, budget));
    }
    if (--left === 0) break;
  }
  return bytes;
}

/** Adds up the value-log records of a table in the range that `except` does not hide, as far as the budget lasts. */
function valueBytesIn(
  { meta, reader }: OpenTable,
  range: EncodedRange,
  except: readonly TombstoneSet[],
  budget: { entries: number },
): number {
  if (meta.valueLog.length === 0 || budget.entries <= 0 || !rangesMeet(meta, range)) return 0;
  const { lower, upper } = range;
  budget.entries -= SEEK_ENTRIES;
  let bytes = 0;
  const cursor = reader.newCursor({ readaheadBytes: 0, fillCache: false });
  try {
    for (cursor.seek(lower, 0, lower.length); cursor.valid && budget.entries-- > 0; cursor.next()) {
      const { keyBytes, keyStart, keyLength, version, seq, kind } = cursor;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
      budget.entries -= cursor.valueLength >> 10;
      if (kind !== KIND_VALUE_POINTER) continue;
      if (!except.some((set) => set.covers(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX, SEQ_MAX))) {
        bytes += pointerLength(cursor.valueBytes, cursor.valueStart);
      }
    }
  } finally {
    cursor.close();
  }
  return bytes;
}

/** Returns the tables of a level that overlap a range. The last one may lie entirely after the range. */
function tablesIn(level: Level, { lower, upper }: EncodedRange): OpenTable[] {
  const first = level.indexFor(lower, 0, lower.length);
  return level.tables.slice(first, level.indexFor(upper, 0, upper.length) + 1);
}
