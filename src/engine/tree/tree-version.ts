/**
 * One immutable version of the LSM tree with its open tables. Reads and cursors hold a reference to it. A table stays
 * open, and its file stays on disk, until the last version that contains it is released.
 */

import { assert } from '../../base/assert.js';
import { compareArrays, indexAbove } from '../../base/bytes/bytes.js';
import { CorruptionError } from '../../base/errors.js';
import type { KeyBuffer } from '../key.js';
import type { Version } from '../manifest/version.js';
import { RangeTombstones } from '../range-tombstones.js';
import { ScanPruning } from '../sst/scan-pruning.js';
import { decodeSizeSamples, type SampleTotals, type SizeSample } from '../sst/size-samples.js';
import { dataBytes, type TableMeta, valueLogBytes } from '../sst/table-meta.js';
import type { TableReader } from '../sst/table-reader.js';
import { DeadKeyCosts } from './dead-key-costs.js';
import { LevelTombstones, OverlappingTables } from './level-tombstones.js';

/**
 * The listener is called after this many seeks, or after an eighth of the total if that is more, because a pick takes
 * time.
 */
const REPORT_SEEKS_MIN = 1024;

/** A table in use. `references` counts the tree versions that name it. */
export class OpenTable {
  readonly meta: TableMeta;
  readonly reader: TableReader;
  references = 0;
  /** False while the file may have a forecast that `meta` lacks. */
  isForecastRead: boolean;
  /**
   * The totals of `sizeSamples`. The first estimate that needs them sets them, because one may examine thousands of
   * ranges.
   */
  sampleTotals: SampleTotals | undefined = undefined;
  #tombstones: RangeTombstones | undefined = undefined;
  #sizeSamples: readonly SizeSample[] | undefined = undefined;
  #areSizeSamplesRead = false;

  constructor(meta: TableMeta, reader: TableReader) {
    this.meta = meta;
    this.reader = reader;
    this.isForecastRead = meta.forecast !== undefined;
  }

  /** Returns the table's range tombstones, which are read and indexed on first use. @throws CorruptionError */
  tombstones(): RangeTombstones {
    this.#tombstones ??= new RangeTombstones(this.reader.rangeTombstones());
    return this.#tombstones;
  }

  /**
   * Returns the table's size samples, which are read on first use. They are undefined if they are absent or
   * corrupt. @throws IoError
   */
  sizeSamples(): readonly SizeSample[] | undefined {
    if (this.#areSizeSamplesRead) return this.#sizeSamples;
    try {
      const encoded = this.reader.properties().sizeSamples;
      if (encoded !== undefined) this.#sizeSamples = decodeSizeSamples(encoded);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
    }
    this.#areSizeSamplesRead = true;
    return this.#sizeSamples;
  }

  /** Sets the samples of a table whose file has none. */
  adoptSizeSamples(samples: readonly SizeSample[]): void {
    this.#sizeSamples = samples;
    this.#areSizeSamplesRead = true;
  }
}

/** A sorted run of tables with disjoint ranges: one level below L0, or a part of L0. */
export class Level {
  readonly number: number;
  readonly tables: readonly OpenTable[];
  /** The metadata of `tables`, in the same order. */
  readonly metas: readonly TableMeta[];
  readonly maxVersion: number;
  /** The sum of `dataBytes` over all tables of the level. */
  readonly dataBytes: number;
  readonly #uppers: readonly Uint8Array[];

  constructor(number: number, tables: readonly OpenTable[]) {
    for (const table of tables) table.reader.setLevel(number);
    this.number = number;
    this.tables = tables;
    this.metas = tables.map((table) => table.meta);
    this.#uppers = tables.map((table) => table.meta.upper);
    this.maxVersion = tables.reduce((max, table) => Math.max(max, table.meta.maxVersion), 0);
    this.dataBytes = tables.reduce((sum, table) => sum + dataBytes(table.meta), 0);
  }

  /** Index of the first table whose upper bound is above the key; tables.length when there is none. */
  indexFor(key: Uint8Array, start: number, length: number): number {
    return indexAbove(this.#uppers, key, start, length);
  }

  /** The one table that can hold the key, or undefined. */
  tableFor(key: KeyBuffer): OpenTable | undefined {
    return this.tables[this.indexFor(key.bytes, 0, key.length)];
  }
}

export class TreeVersion {
  readonly version: Version;
  /** The tables of L0, newest first. */
  readonly l0: readonly OpenTable[];
  /** Levels below L0 that hold tables, upper ones first. */
  readonly levels: readonly Level[];
  /**
   * The inputs of a scan: each table of L0, newest first, and then `levels`. If no two tables of L0 overlap, which is
   * typical when keys grow with time, they form a single sorted run.
   */
  readonly sortedRuns: readonly Level[];
  /** The highest version in any table. A read that found a newer entry in a memtable can skip the tree. */
  readonly maxVersion: number;
  /** Number of entries in all tables. */
  readonly entries: number;
  /** The size of all tables, and of the value-log records that they point to. */
  readonly diskBytes: number;
  /** Decides which tables a bounded cursor can skip. All versions of the tree share it. */
  readonly pruning: ScanPruning;
  /** Counts what L0 costs scans. Each version takes it over from the previous one. */
  readonly l0Seeks: L0Seeks;
  /** Counts what dead keys cost scans. Each version takes it over from the previous one. */
  readonly deadKeyCosts: DeadKeyCosts;
  /** The range tombstones of the tables, grouped by sorted run. Sorted runs without tombstones are omitted. */
  readonly tombstones: readonly LevelTombstones[];
  /**
   * The combined range tombstones of L0. The next version reuses them if the L0 tables with tombstones are the same.
   */
  readonly #overlapping: OverlappingTables | undefined;
  #references: number;
  readonly #onRelease: (version: TreeVersion) => void;

  /**
   * The creator holds one reference. `tables` maps file numbers to open tables, and `previous` is the version that this
   * one replaces.
   */
  constructor(
    version: Version,
    tables: ReadonlyMap<number, OpenTable>,
    onRelease: (version: TreeVersion) => void,
    previous?: TreeVersion,
    pruning = new ScanPruning(),
  ) {
    const openOf = (meta: TableMeta): OpenTable => {
      const table = tables.get(meta.fileNumber);
      assert(table !== undefined, 'tree version: table is not open');
      table.references++;
      return table;
    };
    this.version = version;
    this.l0 = (version.levels[0] ?? []).map(openOf);
    for (const table of this.l0) table.reader.setLevel(0);
    this.levels = version.levels
      .slice(1)
      .map((metas, i) => new Level(i + 1, metas.map(openOf)))
      .filter((level) => level.tables.length > 0);
    this.sortedRuns = [...sortedRunsOf(this.l0), ...this.levels];
    const all = this.tables();
    this.maxVersion = all.reduce((max, table) => Math.max(max, table.meta.maxVersion), 0);
    this.entries = all.reduce((sum, table) => sum + table.meta.entries, 0);
    const known = previous === undefined ? undefined : previous.#overlapping;
    this.#overlapping = overlapping(this.l0, known);
    this.tombstones = [
      ...(this.#overlapping === undefined ? [] : [new LevelTombstones([this.#overlapping])]),
      ...tombstonesByLevel(this.levels),
    ];
    this.diskBytes = this.tables().reduce((sum, { meta }) => sum + meta.bytes + valueLogBytes(meta), 0);
    this.pruning = pruning;
    this.l0Seeks = previous?.l0Seeks ?? new L0Seeks();
    this.deadKeyCosts = previous?.deadKeyCosts ?? new DeadKeyCosts();
    this.#references = 1;
    this.#onRelease = onRelease;
  }

  /** Every table, upper levels first. */
  tables(): OpenTable[] {
    return [...this.l0, ...this.levels.flatMap((level) => level.tables)];
  }

  retain(): void {
    assert(this.#references > 0, 'tree version: retained after its release');
    this.#references++;
  }

  release(): void {
    this.#references--;
    assert(this.#references >= 0, 'tree version: released twice');
    if (this.#references > 0) return;
    for (const table of this.tables()) table.references--;
    this.#onRelease(this);
  }
}

function tombstonesByLevel(levels: readonly Level[]): LevelTombstones[] {
  return levels
    .map((level) => level.tables.filter((table) => table.meta.rangeTombstones > 0))
    .filter((tables) => tables.length > 0)
    .map((tables) => new LevelTombstones(tables));
}

/** Combines the L0 tables that have range tombstones, if any. Returns `known` if it consists of the same tables. */
function overlapping(l0: readonly OpenTable[], known: OverlappingTables | undefined): OverlappingTables | undefined {
  const tables = l0.filter((table) => table.meta.rangeTombstones > 0);
  if (tables.length === 0) return undefined;
  const isKnown = known?.tables.length === tables.length && tables.every((table, i) => table === known.tables[i]);
  return isKnown ? known : new OverlappingTables(tables);
}

/** Returns the tables of L0 as one sorted run if they are disjoint, and otherwise as one sorted run each. */
function sortedRunsOf(l0: readonly OpenTable[]): Level[] {
  if (l0.length === 0) return [];
  const tables = [...l0].sort((a, b) => compareArrays(a.meta.lower, b.meta.lower));
  for (let i = 1; i < tables.length; i++) {
    const before = tables[i - 1] as OpenTable;
    const table = tables[i] as OpenTable;
    if (compareArrays(before.meta.upper, table.meta.lower) > 0) {
      return l0.map((table) => new Level(0, [table]));
    }
  }
  return [new Level(0, tables)];
}

/**
 * Counts the seeks into L0 that scans would not have needed if L0 had been compacted. The picker compacts L0 once these
 * seeks have cost as much as the compaction would (compaction/picker.ts). All versions of a tree share one instance.
 */
class L0Seeks {
  /** The seeks since a compaction last took tables out of L0. */
  total = 0;
  /**
   * Receives the number of seeks since its last call. It runs in the middle of a read, so it must not change the tree.
   */
  listener: ((seeks: number) => void) | undefined = undefined;
  #unreported = 0;

  /**
   * Counts one seek of a cursor that merges the sorted runs with these level numbers. One sorted run would remain after
   * any compaction.
   */
  count(sortedRuns: readonly { readonly number: number }[]): void {
    let l0Runs = 0;
    for (const { number } of sortedRuns) if (number === 0) l0Runs++;
    const extra = Math.min(l0Runs, sortedRuns.length - 1);
    if (extra > 0) this.add(extra);
  }

  add(seeks: number): void {
    this.total += seeks;
    this.#unreported += seeks;
    const unreported = this.#unreported;
    if (unreported < REPORT_SEEKS_MIN || 8 * unreported < this.total) return;
    this.#unreported = 0;
    this.listener?.(unreported);
  }

  reset(): void {
    this.total = 0;
    this.#unreported = 0;
  }
}
