/**
 * Checks what the target of an import has of a Redis collection. Other imports, earlier runs of the same one, clients
 * and the reaper may all have written or deleted rows under its id.
 */

import type { WriteOptions } from '../../base/arguments/types.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { idOfRow, parentRowKey } from '../../redis/keyspace/parent-rows.js';
import { collectionIdOf, derivedCollectionId, elementSpan } from '../../redis/rows/element-keys.js';
import { hasRow, scanRows, storedWrite } from '../row-store/export-rows.js';
import type { RowStore } from '../row-store/row-store.js';
import { type NewCollection, type Publication, withRowId } from './held-heads.js';

type Target = Pick<RowStore, 'batch' | 'notes'> & Partial<Pick<RowStore, 'get' | 'scan'>>;

/**
 * - `ready`: the rows of the collection can be published.
 * - `present`: the target has the collection already, and clients may have changed it.
 * - `gone`: the elements have been deleted, or belong to another key or to the reaper.
 */
export type CollectionState = 'ready' | 'present' | 'gone';

/**
 * Chooses the id under which an import stores a collection. If the target has a parent row of the source's id, the rows
 * of that id belong to a live key or to the reaper, so the collection gets another id. Its head then replaces the key
 * in one write, and the reaper finds that the old rows have lost their parent. All runs of one import have the same
 * `salt`, so a resumed run finds the rows of the earlier ones.
 */
export async function storedIdOf(
  store: Target,
  { id, hasHead, element, isReplayed }: NewCollection,
  salt: number,
  options: WriteOptions,
): Promise<Uint8Array> {
  const derived = derivedCollectionId(id, salt);
  // On a cluster, an earlier run may have written elements that its checkpoint does not cover. All runs must keep to
  // its choice.
  if (element !== undefined && (await hasRow(store, withRowId(element, derived)))) return derived;
  if (isReplayed) {
    if (await hasRow(store, parentRowKey(derived))) return derived;
    // An earlier run has written these elements under the source's id, and may have published them.
    if (element !== undefined && hasHead) return id;
  }
  if (await hasRow(store, parentRowKey(id))) return derived;
  // An abandoned import of an earlier export may have left elements that the collection no longer has.
  if (!isReplayed && hasHead && element !== undefined) await dropUnowned(store, id, options);
  return id;
}

export async function stateOf(store: Target, { head, element, parent }: Publication): Promise<CollectionState> {
  if (store.get === undefined) return 'ready';
  if (!(await hasRow(store, parent.key))) {
    // The reaper deletes the parent row last, so a collection that it has collected has no element left.
    return element === undefined || (await hasRow(store, element)) ? 'ready' : 'gone';
  }
  if (head === undefined) return 'present';
  const row = await (head.isRedis === true && store.notes !== undefined
    ? store.get(REDIS_EMPTY_KEY, { columnFamily: store.notes.columnFamily })
    : store.get(head.key));
  const id = row && collectionIdOf(row.value);
  return id !== undefined && Buffer.compare(id, idOfRow(parent.key)) === 0 ? 'present' : 'gone';
}

/** Deletes the element rows of a collection that has no parent row. Only an unfinished import leaves such rows. */
export async function dropUnowned(store: Target, id: Uint8Array, options: WriteOptions): Promise<void> {
  for await (const page of scanRows(store, elementSpan(id), { keysOnly: true })) {
    if (await hasRow(store, parentRowKey(id))) return;
    await store.batch(
      page.map(({ key }) => storedWrite({ type: 'del', key })),
      options,
    );
  }
}
