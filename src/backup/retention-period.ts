/**
 * Retention by age: which full backups a restore to any time of a period needs, apart from the bases that only the
 * change log can name.
 *
 * The period ends at the clock or at the newest intact backup, whichever is earlier. A prune that goes on after the
 * backups have stopped therefore removes nothing more. Neither does a clock that is ahead, unless it has dated the
 * newest backup too. Each database has a period of its own, as it has its own count.
 */

import type { Catalog } from './catalog.js';
import { idsBySource } from './lineage.js';

/** The period of one database or cluster, or of all of them together. */
export interface RetentionPeriod {
  /** The ids of all its readable backups, in ascending order. */
  readonly ids: readonly number[];
  /** The wall time at which the period begins. It is -Infinity if no backup is intact. */
  readonly fromMs: number;
  /** The backups since `fromMs`, and the newest intact one up to that time. */
  readonly keptIds: readonly number[];
}

export interface PeriodRule {
  readonly keepWithinMs: number;
  readonly nowMs: number;
  readonly isAcrossSources: boolean;
  /** The backups with a file that is missing or has the wrong size. */
  readonly damagedIds: ReadonlySet<number>;
}

export function periodsOf(catalog: Catalog, rule: PeriodRule): RetentionPeriod[] {
  const times = new Map<number, number>();
  for (const entry of catalog) if (entry.kind !== 'unreadable') times.set(entry.id, entry.record.createdMs);
  const timeOf = (id: number): number => times.get(id) as number;
  const groups = rule.isAcrossSources ? [[...times.keys()]] : idsBySource(catalog);
  return groups.map((ids) => {
    const intact = ids.filter((id) => !rule.damagedIds.has(id));
    intact.sort((a, b) => timeOf(a) - timeOf(b));
    const newest = intact.at(-1);
    const toMs = newest === undefined ? -Infinity : Math.min(rule.nowMs, timeOf(newest));
    const fromMs = toMs - rule.keepWithinMs;
    const first = intact.findLast((id) => timeOf(id) <= fromMs);
    return { ids, fromMs, keptIds: ids.filter((id) => id === first || timeOf(id) > fromMs) };
  });
}

/**
 * Returns the highest id up to which all readable backups precede the latest period, or 0. A corrupt record has no
 * time, but ids follow the order of the backups, so a record with a lower id is older than a backup that precedes the
 * period.
 */
export function lastIdBefore(catalog: Catalog, periods: readonly RetentionPeriod[]): number {
  const fromMs = periods.reduce((latest, one) => Math.max(latest, one.fromMs), -Infinity);
  let last = 0;
  for (const entry of catalog) {
    if (entry.kind === 'unreadable') continue;
    if (entry.record.createdMs > fromMs) break;
    last = entry.id;
  }
  return last;
}
