/** Changes some fields of one stored row, for `put --merge`. */

import { NokvError } from '../../base/errors.js';
import { hostOf } from '../../library/indexes/tools/tools.js';
import { fixedExpiry } from '../../library/indexes/write/writes.js';
import type { ViewFlags } from '../decoded-rows/app-view.js';
import { definedWriterOf } from '../decoded-rows/definitions.js';
import { droppedPaths } from '../decoded-rows/field-paths.js';
import { droppedNote } from '../decoded-rows/put-notes.js';
import { type Fields, RowFields } from '../decoded-rows/row-fields.js';
import { placeOf, type RowStore } from '../row-store/row-store.js';
import { type MergedRow, RowMerger } from './row-merger.js';

/** The application may write the row often, so a merge retries more often than the default. */
const TRANSACTION = { isolation: 'serializable', retries: 100 } as const;

export interface RowChange {
  /** The stored key. */
  readonly key: Uint8Array;
  /** The encoded object with the new fields. */
  readonly value: Uint8Array;
  /** Without a TTL, the row keeps its expiry time. */
  readonly ttlMs: number | undefined;
  readonly isDeep: boolean;
}

/**
 * Reads and writes the row in one serializable transaction, which runs again if another writer changes the row in
 * between. Resolves to the new value, and to notes on the nested fields that the row has lost. `flags` come from
 * `withDefinition`.
 * @throws (rejects) NokvError NOKV_NOT_FOUND for an absent row; NOKV_INVALID unless both values are objects; as
 * `DefinedCollection.put`
 */
export async function mergeRow(
  store: RowStore,
  flags: ViewFlags,
  { key, value: given, ttlMs, isDeep }: RowChange,
): Promise<{ value: Uint8Array; notes: string[] }> {
  const defined = await definedWriterOf(store, flags);
  const host = hostOf(await placeOf(store));
  const format = new RowFields(flags['value-encoding']);
  const merger = new RowMerger(format, {
    isDeep,
    givenName: 'the given value',
  });
  return host.store.transaction(async (transaction) => {
    const [stored] = await transaction.getEntries([key]);
    if (stored === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', 'Cannot merge: there is no row with this key', {
        hint: 'Check the key and the collection, or omit --merge to create the row',
      });
    }
    const merged = merger.merge(stored.value, given);
    if (merged instanceof NokvError) throw merged;
    if (!isDeep) refusePaths(format.decode(stored.value) ?? {}, merged);
    const { value, changes } = merged;
    // The write names the time that was read, so a row that has expired since then stays expired.
    const expiry = ttlMs === undefined ? fixedExpiry(stored.expiresAt) : { ttlMs };
    if (defined === undefined) {
      transaction.put(key, value, expiry);
    } else {
      const refusal = await defined.writerIn(transaction)([{ type: 'put', key, value, ...expiry }]);
      if (refusal !== undefined) throw refusal;
    }
    const dropped = changes.flatMap(({ path, before, after }) => droppedPaths(path, before, after));
    return {
      value,
      notes: dropped.length === 0 ? [] : [droppedNote(dropped, 'a merge without --no-deep keeps the nested fields')],
    };
  }, TRANSACTION);
}

/** Refuses a new name that looks like a path into a stored field, such as `address.city`. */
function refusePaths(stored: Fields, { changes }: MergedRow): void {
  const path = changes.find(
    ({ column = '', isNew }) => isNew && Object.hasOwn(stored, column.split('.', 1)[0] as string),
  );
  if (path === undefined) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot merge: ${JSON.stringify(path.column)} would be a new top-level field, not a nested one`,
    { hint: 'Nothing was written. To change a nested field, omit --no-deep' },
  );
}
