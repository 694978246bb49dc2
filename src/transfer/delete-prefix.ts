/** Deletes every row whose key begins with a prefix. */
import type { FamilyName } from '../engine/options.js';
import type { RowStore } from './rows/row-store.js';

/**
 * Deletes the rows atomically with one range delete. If the store has no range deletes, or if the prefix consists of 0xFF bytes
 * and so has no upper bound, it deletes them page by page. The prefix must not be empty.
 */
export async function deletePrefix(
  store: RowStore,
  prefix: Uint8Array,
  columnFamily: FamilyName,
): Promise<void> {
  const end = prefixEnd(prefix);
  if (end !== undefined && store.deleteRange !== undefined) {
    await store.deleteRange(prefix, end, { columnFamily });
    return;
  }
  for await (const page of store.scan({ prefix, columnFamily, keysOnly: true })) {
    await store.batch(page.map(({ key }) => ({ type: 'del', key, columnFamily })));
  }
}

/** Returns the least key that is greater than all keys with the prefix, or undefined if there is none. */
function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  // This makes a copy even if the prefix is a Buffer, whose `slice` would not.
  const key = new Uint8Array(prefix.subarray(0, length));
  key[length - 1] = (key[length - 1] as number) + 1;
  return key;
}
