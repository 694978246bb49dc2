/** Cuts a list of changes into the page that a changefeed response carries. */

import { compareArrays } from '../../../base/bytes/bytes.js';
import {
  CHANGE_COST,
  type ChangedRow,
  type ChangePosition,
  type ChangesCall,
  type ChangesResult,
} from '../../rpc/messages/changes.js';
import type { FoundChanges } from './stored-changes.js';

/** The highest version of which all changes lie before a position. */
export const aboveOf = ({ version, key }: ChangePosition): number => (key === undefined ? version : version - 1);

/** Returns the index of the first change after a position. The changes are sorted by version, and then by key. */
export function firstAfter(rows: readonly ChangedRow[], { version, key }: ChangePosition): number {
  const isBehind = (row: ChangedRow): boolean =>
    row.version > version || (row.version === version && key !== undefined && compareArrays(row.key, key) > 0);
  const first = rows.findIndex(isBehind);
  return first < 0 ? rows.length : first;
}

/**
 * Builds the page that follows the position `after`. `closed` is the resolved version, up to which the region writes
 * nothing more.
 */
export function pageOf(
  { rows, upTo }: FoundChanges,
  { bytesMax }: Pick<ChangesCall, 'bytesMax'>,
  after: ChangePosition,
  closed: number,
): ChangesResult {
  const first = firstAfter(rows, after);
  let [end, bytes] = [first, 0];
  for (; end < rows.length && bytes < bytesMax; end++) {
    const { key, value } = rows[end] as ChangedRow;
    bytes += CHANGE_COST + key.length + (value?.length ?? 0);
  }
  const last = rows[end - 1];
  const next = rows[end];
  let to = { version: upTo, key: undefined } as ChangePosition;
  if (next !== undefined) {
    const isBetween = last?.version === next.version;
    // A page that ends between two changes of the same version needs the key in its position.
    if (end === first || last === undefined) to = after;
    else to = { version: last.version, key: isBetween ? last.key : undefined };
  }
  return { kind: 'changes', rows: rows.slice(first, end), to, closed };
}
