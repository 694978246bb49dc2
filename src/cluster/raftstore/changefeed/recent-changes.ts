/** An in-memory cache of a region's latest changes for its watchers. A new leader rebuilds it from the Raft log. */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { compareStarts, type RowRange } from '../../../base/key-range.js';
import { lowerBound } from '../../../base/lower-bound.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { ROW_FAMILIES } from '../../../engine/key.js';
import { ENTRY_NORMAL } from '../../../raft/core/index.js';
import type { RegionLog } from '../../../raft/log/region-log.js';
import type { ChangedRow } from '../../rpc/messages/changes.js';
import { decodeRegionEntry, type RegionEntry } from '../region/entry.js';
import type { RegionMeta } from '../region/metadata.js';

/** The row changes of one entry. */
export interface ChangedRows {
  /** Sorted by family and key. */
  readonly rows: readonly BatchOperation[];
  /** The highest version in this entry and in all earlier ones. */
  readonly highest: number;
  readonly bytes: number;
}

/** The heap that the objects of one row take. */
const ROW_COST = 400;

export class RecentChanges {
  /** The cache has every change whose version is above this one. */
  from: number;
  #list: ChangedRows[] = [];
  #bytes = 0;

  private constructor(from: number) {
    this.from = from;
  }

  /**
   * Builds the cache from the end of the applied log. It stops at the last change of the range, because before that,
   * other regions wrote some of these keys. It also stops at an ingest, whose rows are only in the engine.
   * An entry has a higher version than all earlier ones, which gives `from`.
   * @throws CorruptionError, IoError
   */
  static read(log: RegionLog, region: RegionMeta, bytesMax: number): RecentChanges {
    const recent = new RecentChanges(region.maxVersion);
    const found: RegionEntry[] = [];
    let bytes = 0;
    for (let index = region.applied; index >= log.firstIndex() && bytes < bytesMax; index--) {
      const [entry] = log.entries(index, index + 1, Number.POSITIVE_INFINITY);
      if (entry === undefined) break;
      if (entry.type !== ENTRY_NORMAL || entry.data.length === 0) continue;
      const decoded = decodeRegionEntry(entry.data, `entry ${index} of region ${region.regionId}`);
      if (decoded.epochVersion !== region.epochVersion || decoded.ingest !== undefined) break;
      found.push(decoded);
      bytes += entry.data.length;
      recent.from = Math.min(recent.from, decoded.version - 1);
    }
    for (const entry of found.reverse()) recent.add(entry, Number.POSITIVE_INFINITY);
    return recent;
  }

  /**
   * Adds an applied entry, and evicts the oldest ones above `bytesMax`. Returns the entry's changes, or undefined if it
   * has none.
   */
  add(entry: RegionEntry, bytesMax: number): ChangedRows | undefined {
    const rows = entry.operations.filter(({ family }) => ROW_FAMILIES.includes(family));
    if (rows.length === 0) return undefined;
    rows.sort(compareRows);
    let [highest, bytes] = [this.#list.at(-1)?.highest ?? 0, 0];
    for (const { version, key, value } of rows) {
      highest = Math.max(highest, version);
      bytes += ROW_COST + key.length + value.length;
    }
    const changed = { rows, highest, bytes };
    this.#list.push(changed);
    this.#bytes += bytes;
    let count = 0;
    while (this.#bytes > bytesMax && count < this.#list.length) {
      const first = this.#list[count++] as ChangedRows;
      this.#bytes -= first.bytes;
      this.from = Math.max(this.from, first.highest);
    }
    if (count > 0) this.#list.splice(0, count);
    return changed;
  }

  /**
   * Returns the changes in a range with versions in (above, upTo], sorted by version and key. Requires `above >= from`.
   */
  find(range: RowRange, above: number, upTo: number): ChangedRow[] {
    const found: ChangedRow[] = [];
    for (let i = this.#firstAbove(above); i < this.#list.length; i++) {
      const { rows } = this.#list[i] as ChangedRows;
      for (let at = firstIn(rows, range); at < rows.length; at++) {
        const row = rows[at] as BatchOperation;
        if (!isIn(row, range)) break;
        if (row.version > above && row.version <= upTo) found.push(changeOf(row));
      }
    }
    found.sort((a, b) => a.version - b.version || compareArrays(a.key, b.key));
    // Only the last write to a key at one version counts, because no reader can have seen the others.
    return found.filter((row, i) => !isSame(row, found[i + 1]));
  }

  #firstAbove(version: number): number {
    return lowerBound(this.#list, ({ highest }) => highest <= version);
  }
}

/** True if one of the changes lies in the range. */
export function touches({ rows }: ChangedRows, range: RowRange): boolean {
  const first = rows[firstIn(rows, range)];
  return first !== undefined && isIn(first, range);
}

const keyOf = ({ key }: BatchOperation): Uint8Array => key as Uint8Array;

/** The sort is stable, so several writes to one key keep their order. */
const compareRows = (a: BatchOperation, b: BatchOperation): number =>
  a.family - b.family || compareArrays(keyOf(a), keyOf(b));

/** Returns the index of the first row at or after the start of the range. */
function firstIn(rows: readonly BatchOperation[], { family, start }: RowRange): number {
  return lowerBound(rows, (row) => (row.family - family || compareStarts(keyOf(row), start)) < 0);
}

/** Requires that the row is at or after the start of the range. */
const isIn = (row: BatchOperation, { family, end }: RowRange): boolean =>
  row.family === family && (end === undefined || compareArrays(keyOf(row), end) < 0);

function changeOf(row: BatchOperation): ChangedRow {
  const { kind, version, value, expiresAt } = row;
  const isPut = kind === KIND_PUT;
  return { version, key: keyOf(row), value: isPut ? value : undefined, expiresAt };
}

const isSame = (a: ChangedRow, b: ChangedRow | undefined): boolean =>
  b !== undefined && a.version === b.version && compareArrays(a.key, b.key) === 0;
