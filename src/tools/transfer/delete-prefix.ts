/** Deletes every row whose key begins with a prefix. */
import type { FamilyName } from '../../engine/options.js';
import type { RowStore } from '../../api/row-store.js';

/**
 * At one moment, unless no key lies behind the prefix (it is all 0xFF then) or the store has no range deletes: then page by page. Requires
 * a prefix that is not empty.
 */
export async function deletePrefix(
  store: RowStore,
  prefix: Uint8Array,
  columnFamily: FamilyName,
): Promise<void> {
  const end = keyBehind(prefix);
  if (end !== undefined && store.deleteRange !== undefined) {
    await store.deleteRange(prefix, end, { columnFamily });
    return;
  }
  for await (const page of store.scan({ prefix, columnFamily, keysOnly: true })) {
    await store.batch(page.map(({ key }) => ({ type: 'del', key, columnFamily })));
  }
}

/** The least key above all that begin with the prefix; undefined when there is none. */
function keyBehind(prefix: Uint8Array): Uint8Array | undefined {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  // A copy, also of a Buffer.
  const key = new Uint8Array(prefix.subarray(0, length));
  key[length - 1] = (key[length - 1] as number) + 1;
  return key;
}
