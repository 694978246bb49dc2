/** `clear()` of a `Level`. */
import type { Db } from '../api/open.js';
import { isEmptyRange, keyRangeOf } from '../engine/key-range.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import type { Range } from './rows.js';

/** Of one batch, where each key is deleted by itself. */
const KEYS_MAX = 10_000;

/**
 * Deletes the rows of a range: at one moment, or key by key where only some of them go, because of a limit or as they were in a
 * snapshot.
 */
export async function clearRange(
  db: Db,
  range: Range,
  snapshot: Snapshot | undefined,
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
      const keys = rows.take(KEYS_MAX);
      if (keys.length === 0) return;
      await db.batch(keys.map(({ key }) => ({ type: 'del', key }) as const));
    }
  } finally {
    rows.close();
  }
}
