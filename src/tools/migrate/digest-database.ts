/**
 * Computes a digest of all live rows of a database, which a migration must preserve. The digest covers versions, expiry
 * times and column families, but not the physical layout. Rows of the system family are excluded.
 */

import { nameOfFamily } from '../../base/arguments/families.js';
import type { Db } from '../../engine/db.js';
import { EMPTY_TOTALS, type FamilyTotals, publicFamilyOf } from '../../engine/digest/family-totals.js';
import { sumOf } from '../../engine/digest/row-digest.js';
import { DATA_FAMILIES } from '../../engine/key.js';
import { digestEmptyKey } from '../../engine/read/empty-key.js';

/**
 * Digests the rows that are live at the wall-clock time `atMs`. The database must not change meanwhile, so open it
 * read-only. `onProgress` is awaited every few rows with the bytes read so far, and can abort the pass by throwing.
 * @throws CorruptionError, IoError
 */
export async function digestDatabase(
  db: Db,
  atMs: number,
  onProgress: (bytes: number) => Promise<void>,
): Promise<FamilyTotals> {
  const reader = db.entryReader();
  const totals = { ...EMPTY_TOTALS };
  let bytes = 0;
  for (const family of DATA_FAMILIES) {
    const walk = reader.digest({ columnFamily: nameOfFamily(family) }, atMs);
    try {
      while (walk.step()) await onProgress(bytes + walk.digest.bytes);
    } finally {
      walk.close();
    }
    bytes += walk.digest.bytes;
    const name = publicFamilyOf(family);
    totals[name] = sumOf(totals[name], walk.digest);
  }
  return { ...totals, default: sumOf(totals.default, digestEmptyKey(reader, atMs)) };
}
