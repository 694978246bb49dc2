/**
 * Which tables hold garbage that is worth a compaction of its own. Pure; docs/internals/compaction.md has the policy.
 */

import { MIB } from '../../base/limits.js';
import type { MemtableMetrics } from '../memtable/memtable.js';
import { dueOf, HALF, NEVER, QUARTER, shareOf, SOME } from '../sst/garbage-forecast.js';
import { type TableMeta, valueLogBytes } from '../sst/table-meta.js';
import type { Retention } from './drop-rules.js';
import { LAST_LEVEL, tablesBytes, tablesOf, type Tree } from './score.js';
import { LEAP_HOLD_MS } from './trusted-clock.js';

/** Share of tombstones among entries that makes a table worth a compaction. */
const TOMBSTONE_RATIO = 0.5;
/** Share of stale bytes that makes a table worth a rewrite. */
export const STALE_RATIO = 0.25;
/** Above the last level, less garbage than this waits for an ordinary compaction. */
export const FREED_BYTES_MIN = MIB;
/** L0 may hold this share of the rest when the database is idle. */
const IDLE_L0_RATIO = 0.2;

export class GarbageJudge {
  readonly #retention: Retention;
  /**
   * The forecast share of garbage that justifies a rewrite. It is higher under load, when ordinary compactions remove
   * much of it anyway.
   */
  readonly #worthDue: number;
  readonly #isIdle: boolean;

  constructor(retention: Retention, isIdle: boolean) {
    this.#retention = retention;
    this.#worthDue = isIdle ? QUARTER : HALF;
    this.#isIdle = isIdle;
  }

  isMostlyTombstones(table: TableMeta): boolean {
    const tombstones = table.tombstones + table.rangeTombstones;
    return tombstones > 0 && tombstones >= TOMBSTONE_RATIO * (table.entries + table.rangeTombstones);
  }

  /** True if closing a snapshot may make the table worth a compaction, for its tombstones or for its stale entries. */
  awaitsSnapshot(table: TableMeta, level: number): boolean {
    if (this.#isUnpinned(table)) return false;
    const hasDeletes = level === 0 ? table.tombstones > 0 : this.isMostlyTombstones(table);
    return hasDeletes || isStale(table, level);
  }

  /**
   * True if a snapshot sees all of the table `older`, but not all of `newer`. A merge may then have to keep every row
   * of `older`.
   */
  isPinnedBeneath(older: TableMeta, newer: TableMeta): boolean {
    return this.#retention.pinnedSeqs.some((seq) => older.maxSeq <= seq && seq < newer.maxSeq);
  }

  /** True if the table has kept much for snapshots that have since been closed. */
  isWorthRevisit(table: TableMeta, level: number): boolean {
    return isStale(table, level) && this.hasStale(table);
  }

  isExpired(table: TableMeta): boolean {
    return expiryDueMs(table, this.#worthDue) <= this.#retention.nowMs;
  }

  /** Returns a lower bound for the expired bytes of the tables, including their separated values. */
  expiredBytes(tables: readonly TableMeta[]): number {
    let bytes = 0;
    for (const table of tables) {
      bytes += shareOf(table.forecast?.times ?? [], this.#retention.nowMs) * diskBytes([table]);
    }
    return bytes;
  }

  /**
   * Returns true if a rewrite would drop many bytes, or would drop stale entries that keep range tombstones, which slow
   * every read, alive.
   */
  isWorthCleanup(table: TableMeta): boolean {
    if (this.isWorthRevisit(table, LAST_LEVEL)) return true;
    const due = this.#due(table);
    return due >= (table.rangeTombstones > 0 ? SOME : this.#worthDue);
  }

  /** Returns true if a rewrite in the last level is certain to remove something. */
  hasGarbage(table: TableMeta): boolean {
    if (hasExpired(table, this.#retention.nowMs)) return true;
    return this.hasStale(table) || this.#due(table) >= SOME;
  }

  /** Returns true if the database is idle and compacting L0 would reclaim enough space. */
  isL0Worth(tree: Tree): boolean {
    const l0 = tablesOf(tree, 0);
    if (!this.#isIdle || l0.length === 0) return false;
    const below = tree.levels.slice(1).flat();
    const isHeavy = tablesBytes(l0) >= IDLE_L0_RATIO * tablesBytes(below);
    if (this.#retention.movesOn !== true) return l0.length > 1 && isHeavy;
    // Data above the safe point would have to be rewritten again. Entries count as well as bytes, because a delete is
    // smaller than its row.
    const isPassed = l0.every((table) => table.maxVersion <= this.#retention.keepVersionsFrom);
    return isPassed && (isHeavy || entriesOf(l0) >= IDLE_L0_RATIO * entriesOf(below));
  }

  /**
   * Like isL0Worth, but for flushing the active memtable. `began` is the highest version when the memtable was first
   * checked.
   */
  isMemoryWorth(tree: Tree, { entries }: MemtableMetrics, began: number): boolean {
    const { movesOn, keepVersionsFrom } = this.#retention;
    const isPassed = movesOn === true && began <= keepVersionsFrom;
    return isPassed && entries >= IDLE_L0_RATIO * entriesOf(tree.levels.flat());
  }

  /**
   * Returns true if the table holds entries that were kept only for snapshots that have since been released. A rewrite
   * then removes all of those entries, so the table is not picked again.
   */
  hasStale(table: TableMeta): boolean {
    return table.staleBytes > 0 && this.#isUnpinned(table);
  }

  /** Returns the share of the table that is garbage by now, according to the forecast made when it was written. */
  #due(table: TableMeta): number {
    const { forecast } = table;
    if (forecast === undefined || !this.#isUnpinned(table)) return 0;
    return dueOf(forecast.versions, this.#retention.keepVersionsFrom);
  }

  #isUnpinned(table: TableMeta): boolean {
    const oldest = this.#retention.pinnedSeqs[0];
    return oldest !== undefined && table.maxSeq <= oldest;
  }
}

/** True if an entry of the table or memtable has expired by `nowMs`. */
export function hasExpired({ earliestExpiry }: Pick<TableMeta, 'earliestExpiry'>, nowMs: number): boolean {
  return earliestExpiry !== 0 && earliestExpiry <= nowMs;
}

/**
 * True if the stale entries justify a rewrite. In the last level, any of them does if it keeps a range tombstone alive.
 */
function isStale({ staleBytes, rawBytes, rangeTombstones }: TableMeta, level: number): boolean {
  if (level < LAST_LEVEL) return staleBytes >= Math.max(FREED_BYTES_MIN, STALE_RATIO * rawBytes);
  return staleBytes > 0 && (rangeTombstones > 0 || staleBytes >= STALE_RATIO * rawBytes);
}

/**
 * Returns the wall time from which the share `due` of a table has expired, or NEVER. A table without a forecast is
 * rewritten once, an hour after its first expiry, and the output has a forecast.
 */
export function expiryDueMs({ earliestExpiry, createdMs, forecast }: TableMeta, due: number): number {
  if (forecast !== undefined) return forecast.times[due - 1] ?? NEVER;
  return earliestExpiry === 0 ? NEVER : Math.max(earliestExpiry, createdMs) + LEAP_HOLD_MS;
}

/** Returns the size of the tables together with the value-log records that they point to. */
export function diskBytes(tables: readonly TableMeta[]): number {
  return tables.reduce((sum, table) => sum + table.bytes + valueLogBytes(table), 0);
}

/** Estimates what merging the tables frees through their tombstones, if each of those deletes a row of average size. */
export function deletedBytes(tables: readonly TableMeta[]): number {
  const tombstones = tables.reduce((sum, table) => sum + table.tombstones, 0);
  return diskBytes(tables) * Math.min(1, tombstones / Math.max(1, entriesOf(tables) - tombstones));
}

/**
 * Estimates the value-log bytes of `older` that the entries of `newer` hide, if each of those replaces a row of average
 * size.
 */
export function replacedValueBytes(newer: readonly TableMeta[], older: readonly TableMeta[]): number {
  return (diskBytes(older) - tablesBytes(older)) * Math.min(1, entriesOf(newer) / Math.max(1, entriesOf(older)));
}

function entriesOf(tables: readonly TableMeta[]): number {
  let sum = 0;
  for (const { entries, rangeTombstones } of tables) sum += entries + rangeTombstones;
  return sum;
}
