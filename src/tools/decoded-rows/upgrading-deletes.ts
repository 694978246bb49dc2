/**
 * Deletes rows of a collection whose upgrade is unfinished, which is how an operator removes a row that stops it. A
 * delete fits every version, and the collection has no indexes then.
 */

import { keysAt } from '../../library/indexes/tools/stored-definitions.js';
import { placeOf, type RowStore } from '../row-store/row-store.js';
import type { ViewFlags } from './app-view.js';
import { definitionChanged } from './definitions.js';

/** `flags` come from `withDefinition`. @throws (rejects) NokvError NOKV_CHANGED if the upgrade has finished since */
export async function deleteWhileUpgrading(
  store: RowStore,
  flags: ViewFlags,
  stored: readonly Uint8Array[],
): Promise<void> {
  const keys = keysAt(await placeOf(store), flags.collection ?? []);
  await keys.transaction(async (transaction) => {
    if ((await keys.readableDefinition(transaction))?.upgrading === undefined) throw definitionChanged(flags);
    for (const key of stored) transaction.del(key);
  });
}
