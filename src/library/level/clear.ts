/** `clear()` of a `Level` or a `ClusterLevel`. */

import { stepOptionsOf } from '../../base/arguments/checks.js';
import type { Durability } from '../../base/arguments/types.js';
import { isEmptyRange } from '../../base/key-range.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { DatabaseRows, DatabaseSnapshot } from '../types/database.js';
import type { Range } from './rows.js';

/** The maximum batch size when keys are deleted individually. */
const KEYS_MAX = 10_000;

/**
 * Deletes the rows of a range with `db.clear`. With a limit or a snapshot only some rows qualify, so they are deleted
 * key by key, in batches that share one sync at the end. `durability` is that of an embedded database.
 */
export async function clearRange(
  db: DatabaseRows,
  range: Range,
  snapshot: DatabaseSnapshot | undefined,
  durability?: Durability,
): Promise<void> {
  const { limit, reverse, ...bounds } = range;
  // `db.clear` refuses such a range; abstract-level does not.
  if (isEmptyRange(keyRangeOf(bounds))) return;
  if (limit < 0 && snapshot === undefined) return db.clear(bounds);
  const rows = db.scan({
    ...bounds,
    reverse,
    keysOnly: true,
    limit: limit < 0 ? Infinity : limit,
    ...(snapshot === undefined ? {} : { snapshot }),
  });
  try {
    for (;;) {
      // An embedded database starts the first batch within this call, so that no later write precedes it.
      const taken = rows.take(KEYS_MAX);
      const keys = Array.isArray(taken) ? taken : await taken;
      if (keys.length === 0) break;
      await db.batch(
        keys.map(({ key }) => ({ type: 'del', key }) as const),
        stepOptionsOf(durability),
      );
    }
  } finally {
    rows.close();
  }
  if (durability === 'disk') await db.batch([], { durability });
}
