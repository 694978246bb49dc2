/** Compares two reads of a page, and marks the rows that are new, changed or gone. */

import { TABLE_ROWS_MAX } from '../../shared/limits.js';
import type { ListedRow } from '../../shared/messages.js';

/** A mark ends with the first refresh after this time. A row that is gone stays in the table for as long. */
const MARK_MS = 15_000;

export interface Mark {
  readonly kind: 'new' | 'changed' | 'gone';
  /** The names of the changed fields. */
  readonly fields: ReadonlySet<string>;
  readonly sinceMs: number;
}

/** The marks by the ids of their rows. */
export type Marks = ReadonlyMap<string, Mark>;

/** True unless a row is only still shown to mark its departure. */
export const isListed = (row: ListedRow, marks: Marks): boolean =>
  row.isExcluded !== true && marks.get(row.id)?.kind !== 'gone';

/**
 * `fresh` is the new page, and `elsewhere` has the other rows of `old` that still exist. A row that was deleted or no
 * longer matches keeps its place while it is marked. A row that has merely moved to another page disappears.
 */
export function withChanges(
  old: readonly ListedRow[],
  oldMarks: Marks,
  fresh: readonly ListedRow[],
  elsewhere: readonly ListedRow[],
): { rows: ListedRow[]; marks: Marks } {
  const sinceMs = performance.now();
  const marks = new Map([...oldMarks].filter(([, mark]) => sinceMs - mark.sinceMs < MARK_MS));
  const before = new Map(old.map((row) => [row.id, row]));
  const now = new Map([...fresh, ...elsewhere].map((row) => [row.id, row]));
  const wasGone = (id: string): boolean => oldMarks.get(id)?.kind === 'gone';
  for (const row of now.values()) {
    const was = wasGone(row.id) ? undefined : before.get(row.id);
    if (was?.revision === row.revision) continue;
    const fields = was === undefined ? new Set<string>() : changedFields(was, row);
    marks.set(row.id, { kind: was === undefined ? 'new' : 'changed', fields, sinceMs });
  }
  for (const { id } of old) {
    if (!now.has(id) && !wasGone(id)) marks.set(id, { kind: 'gone', fields: new Set(), sinceMs });
  }
  const rows = fresh.filter(({ isExcluded }) => isExcluded !== true);
  let at = 0;
  for (const row of old) {
    const found = rows.findIndex(({ position }) => position === row.position);
    const latest = { ...(now.get(row.id) ?? row), position: row.position };
    if (found >= 0) {
      at = found + 1;
    } else if (marks.has(row.id) && !isListed(latest, marks) && rows.length < TABLE_ROWS_MAX) {
      rows.splice(at++, 0, latest);
    }
  }
  return { rows, marks };
}

function changedFields(before: ListedRow, after: ListedRow): Set<string> {
  const [was, is] = [new Map(before.fields), new Map(after.fields)];
  const differs = (name: string): boolean => JSON.stringify(was.get(name)) !== JSON.stringify(is.get(name));
  return new Set([...was.keys(), ...is.keys()].filter(differs));
}
