/** `clear()` of a `Level`. */
import type { Db } from '../api/open.js';
import { isEmptyRange, keyRangeOf } from '../engine/key-range.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import type { Range } from './rows.js';

/** The maximum batch size when keys are deleted individually. */
const KEYS_MAX = 10_000;

/** Deletes the rows of a range atomically. With a limit or a snapshot only some rows qualify, so they are deleted key by key. */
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
