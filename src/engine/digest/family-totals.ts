/**
 * Row digests by column family. The digest of an embedded database and those of a cluster's replicas share this shape.
 */

import { FAMILY_LOCK, FAMILY_WRITE } from '../key.js';
import type { FamilyName } from '../options.js';
import { NO_ROWS, type RowTotals, sumOf } from './row-digest.js';

export const FAMILIES = ['default', 'lock', 'write'] as const satisfies readonly FamilyName[];
export type FamilyTotals = Readonly<Record<FamilyName, RowTotals>>;

export const EMPTY_TOTALS: FamilyTotals = { default: NO_ROWS, lock: NO_ROWS, write: NO_ROWS };

/**
 * Returns the family under which reports show the rows of `family`. The rows of Redis collections count as rows of the
 * default family.
 */
export function publicFamilyOf(family: number): FamilyName {
  if (family === FAMILY_LOCK) return 'lock';
  return family === FAMILY_WRITE ? 'write' : 'default';
}

/** Adds the totals of two disjoint sets of rows. */
export function addFamilies(a: FamilyTotals, b: FamilyTotals): FamilyTotals {
  return {
    default: sumOf(a.default, b.default),
    lock: sumOf(a.lock, b.lock),
    write: sumOf(a.write, b.write),
  };
}

export function sumOfFamilies(totals: FamilyTotals): RowTotals {
  return FAMILIES.reduce((sum, family) => sumOf(sum, totals[family]), NO_ROWS);
}
