/** Deletes every row whose key begins with a prefix. */

import { prefixEnd } from '../../base/key-range.js';
import type { FamilyName } from '../../engine/options.js';
import type { RowStore } from './row-store.js';

/**
 * Deletes the rows atomically with one range delete. If the store has no range deletes, or if the prefix consists of
 * 0xFF bytes and so has no upper bound, it deletes them page by page. The prefix must not be empty.
 *
 * `definitions` are the keys of the definitions under the prefix. They go before the first page, so that an
 * interruption never leaves a readable index without its entries.
 */
export async function deletePrefix(
  store: RowStore,
  prefix: Uint8Array,
  columnFamily: FamilyName,
  definitions: readonly Uint8Array[] = [],
  signal?: AbortSignal,
): Promise<void> {
  const end = prefixEnd(prefix);
  if (end !== undefined && store.deleteRange !== undefined) {
    await store.deleteRange(prefix, end, { columnFamily });
    return;
  }
  for (const key of definitions) await store.del(key);
  for await (const page of store.scan({ prefix, columnFamily, keysOnly: true })) {
    signal?.throwIfAborted();
    await store.batch(page.map(({ key }) => ({ type: 'del', key, columnFamily })));
  }
}
