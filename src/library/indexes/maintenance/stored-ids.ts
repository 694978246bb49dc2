/**
 * Finds the index ids that have stored keys. A definition that an ingest, an import or a repair has replaced may not
 * know all of them, and a new index with such an id would inherit foreign entries.
 */

import { isEmptyRange, prefixEnd, type UserRange } from '../../../base/key-range.js';
import { splitCollectionKey } from '../../../base/rows/collection-key.js';
import { type CollectionKeys, idOf } from '../collection-keys.js';
import { type Definition, idsOf } from '../format/definition.js';
import { ENTRIES_NAME, internalPrefixOf, META_NAME } from '../format/layout.js';
import type { IndexHost } from '../host.js';

/** Returns the range of the entries, the rows and the definition of the collection with this plain prefix. */
export function internalRangeOf(plainPrefix: Uint8Array): UserRange {
  const start = internalPrefixOf(plainPrefix);
  return { start, end: prefixEnd(start) };
}

/** Yields the first key of each collection in a bounded range, and all definitions and positions. */
export async function* firstKeys(host: IndexHost, range: UserRange): AsyncGenerator<Uint8Array> {
  if (isEmptyRange(range)) return;
  const bounds = { gte: range.start as Uint8Array, lt: range.end as Uint8Array };
  const scan = host.store.scan({ ...bounds, keysOnly: true });
  for await (const { key } of scan) {
    yield key;
    const split = splitCollectionKey(key);
    if (split === undefined || split.names.at(-1) === META_NAME) continue;
    const end = prefixEnd(key.subarray(0, key.length - split.key.length));
    if (end !== undefined) scan.seek(end);
  }
}

/**
 * Like `CollectionKeys.alter`, but `change` gets a definition that lists the unknown ids as garbage, and whose `nextId`
 * is above them.
 */
export async function alterWithStoredIds(
  keys: CollectionKeys,
  change: (definition: Definition) => Definition,
): Promise<Definition> {
  const stored = new Set<number>();
  for await (const first of firstKeys(keys.host, internalRangeOf(keys.plainPrefix))) {
    const { names = [], key = first } = splitCollectionKey(first) ?? {};
    const part = names.at(-1) ?? '';
    if (part === META_NAME) stored.add(Number(idOf(key).slice('at'.length)));
    else if (part.startsWith(ENTRIES_NAME)) stored.add(Number(part.slice(ENTRIES_NAME.length)));
  }
  return keys.alter((definition) => {
    const known = [...definition.garbage, ...definition.indexes.flatMap(idsOf)];
    const unknown = [...stored].filter((id) => Number.isSafeInteger(id) && !known.includes(id));
    if (unknown.length === 0) return change(definition);
    return change({
      ...definition,
      nextId: Math.max(definition.nextId, ...unknown.map((id) => id + 1)),
      garbage: [...definition.garbage, ...unknown],
    });
  });
}
