/** Prevents `nokv import` from mixing the exported rows of a Redis collection with the rows that the same collection has now. */
import { NokvError } from '../../../base/errors.js';
import { idOfValue } from '../../keyspace/head.js';
import { ownerKey } from '../../keyspace/ownership.js';
import type { RowStore, RowWrite } from '../../../api/row-store.js';

/** @throws (rejects) NokvError NOKV_CONFLICT if one of the writes is the head of a collection that already has rows in the store */
export async function refuseKnownCollections(
  store: Pick<RowStore, 'get'>,
  operations: readonly RowWrite[],
): Promise<void> {
  const owners: Promise<unknown>[] = [];
  for (const one of operations) {
    // A head is not valid UTF-8, so it never arrives as a string.
    const id =
      one.type === 'put' && typeof one.value !== 'string' ? idOfValue(one.value) : undefined;
    if (id !== undefined) owners.push(store.get(ownerKey(id)));
  }
  if ((await Promise.all(owners)).every((owner) => owner === undefined)) return;
  throw new NokvError(
    'NOKV_CONFLICT',
    'Cannot import a Redis collection that the database has already: old and new elements would mix',
    {
      hint:
        'Import into an empty database. To replace keys here, serve that one and run "nokv redis import". ' +
        'To return keys of a cluster to an earlier state, run "nokv undo"',
    },
  );
}
