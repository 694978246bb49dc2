/** Maps the keys that an undo selects to ranges of rows. */

import { intersectRanges, isEmptyRange, type RowRange } from '../../base/key-range.js';
import { keyRangeOf } from '../../engine/key-range.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { KEY_ROWS, rowKeyOf, spansOf } from '../../redis/rows/row-keys.js';

/**
 * Returns the rows of the keys that begin with `prefix`. With a `database`, these are the keys of that Redis database.
 * Without one, they are the rows with that prefix, so an empty prefix covers all databases. The result never includes
 * element, parent or due rows, because a collection is undone as a whole, through its head. `end` is an exclusive bound
 * of the rows.
 */
export function selectedRows(
  family: number,
  prefix: Uint8Array,
  database: number | undefined,
  end?: Uint8Array,
): RowRange[] {
  const selected = keyRangeOf({
    prefix: database === undefined ? prefix : rowKeyOf(database, prefix),
    ...(end === undefined ? {} : { lt: end }),
  });
  if (family !== FAMILY_DEFAULT) return [{ family, ...selected }];
  // KEY_ROWS leaves out the plain empty key, which is no Redis key.
  const allKeys = KEY_ROWS.map(({ start, end }, i) => ({
    start: i === 0 ? undefined : start,
    end,
  }));
  const ranges = (database === undefined ? allKeys : spansOf(database))
    .map((span) => ({ family, ...intersectRanges(span, selected) }))
    .filter((range) => !isEmptyRange(range));
  if (prefix.length > 0 || (database ?? 0) > 0) return ranges;
  return [
    {
      family: FAMILY_REPLICATED_SYSTEM,
      ...keyRangeOf({ gte: REDIS_EMPTY_KEY, lte: REDIS_EMPTY_KEY }),
    },
    ...ranges,
  ];
}
