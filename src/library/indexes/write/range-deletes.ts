/**
 * The range deletes of defined collections. A range delete travels as one `Write`, and so has the order and the
 * atomicity of any other write. `IndexedRowWriter` must find the entries of every row, so it first replaces the range
 * by one delete for each row in it.
 */

import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { NokvError } from '../../../base/errors.js';
import { DEFINED_RANGE_BYTES_MAX, DEFINED_RANGE_ROWS_MAX, MIB } from '../../../base/limits.js';
import { type CollectionLayout, idOf } from '../collection-keys.js';
import type { RowAccess } from '../host.js';
import { plainWrite, type Write } from './writes.js';

type Calls = readonly (readonly Write[])[];

const isRange = (write: Write): boolean => write.end !== undefined;
export const hasRange = (writes: readonly Write[]): boolean => writes.some(isRange);

/**
 * Returns the calls with deletes of single rows instead of their range deletes.
 * @throws NokvError NOKV_TXN_TOO_LARGE if the ranges of a call exceed the limits
 */
export function withoutRanges(keys: CollectionLayout, access: RowAccess, calls: Calls): Awaitable<Calls> {
  const found = new Map<Write, Set<string>>();
  let reading: Awaitable<void> = undefined;
  for (const writes of calls) {
    let [rows, bytes] = [0, 0];
    for (const write of writes.filter(isRange)) {
      const ids = new Set<string>();
      found.set(write, ids);
      const visit = (key: Uint8Array, value: Uint8Array): void => {
        bytes += key.length + value.length;
        if (++rows > DEFINED_RANGE_ROWS_MAX || bytes > DEFINED_RANGE_BYTES_MAX) throw tooLarge(keys);
        ids.add(idOf(key));
      };
      const range = { gte: write.key, lt: write.end as Buffer };
      reading = andThen(reading, () => access.visitRange(range, visit));
    }
  }
  return andThen(reading, () => replaced(calls, found));
}

/** `found` has the ids of the rows in each range before the first call. A range also covers the puts before it. */
function replaced(calls: Calls, found: ReadonlyMap<Write, Set<string>>): Calls {
  const put = new Set<string>();
  return calls.map((writes) =>
    writes.flatMap((write) => {
      if (write.value !== undefined) put.add(write.id);
      const ids = found.get(write);
      if (ids === undefined) return write;
      const end = idOf(write.end as Buffer);
      for (const id of put) if (id >= write.id && id < end) ids.add(id);
      return [...ids].sort().map((id) => plainWrite(Buffer.from(id, 'latin1'), undefined));
    }),
  );
}

function tooLarge({ name: collection }: CollectionLayout): NokvError {
  const [rowsMax, bytesMax] = [DEFINED_RANGE_ROWS_MAX, DEFINED_RANGE_BYTES_MAX];
  return new NokvError(
    'NOKV_TXN_TOO_LARGE',
    `Cannot delete range of collection "${collection}": it has more than ${rowsMax} rows or ${bytesMax / MIB} MiB`,
    {
      details: { collection, rowsMax, bytesMax },
      hint: 'Delete a smaller range, or use clear, which deletes any number of rows in steps',
    },
  );
}
