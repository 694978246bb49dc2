/**
 * One digest of all live rows of a database: what a migration must not change. Versions, times of expiry and families are part of it; where
 * and how the rows are stored is not. Rows of the system are left out.
 */
import type { Db } from '../engine/db.js';
import { digestEmptyKey } from '../engine/digest/empty-key.js';
import { sumOf } from '../engine/digest/row-digest.js';
import { FAMILIES, type FamilyTotals, NOTHING } from '../engine/digest/family-totals.js';

/**
 * Of the rows that live at `atMs`, wall milliseconds. Requires that the database stands still: it is open read-only.
 * `onProgress` is awaited every few rows, with the bytes so far; what it throws ends the pass.
 * @throws CorruptionError, IoError
 */
export async function digestDatabase(
  db: Db,
  atMs: number,
  onProgress: (bytes: number) => Promise<void>,
): Promise<FamilyTotals> {
  const reader = db.entryReader();
  const totals = { ...NOTHING };
  let bytes = 0;
  for (const columnFamily of FAMILIES) {
    const walk = reader.digest({ columnFamily }, atMs);
    try {
      while (walk.step()) await onProgress(bytes + walk.digest.bytes);
    } finally {
      walk.close();
    }
    bytes += walk.digest.bytes;
    totals[columnFamily] = walk.digest;
  }
  return { ...totals, default: sumOf(totals.default, digestEmptyKey(reader, atMs)) };
}
