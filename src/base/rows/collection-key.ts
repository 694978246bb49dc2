/**
 * The layout of the stored keys of collections (docs/internals/formats/collections.md). encoding/collection-prefix.ts
 * builds such keys. The engine only takes them apart, to name them in errors.
 *
 *   MARK | name | INNER | name | ... | OWN | key
 */

import { isUtf8 } from 'node:buffer';

/** On disk, frozen. No text begins with MARK, nor does an ordered key. */
export const COLLECTIONS_MARK = Uint8Array.of(0xff, 0xff);
export const INNER = 0xfe;
export const OWN = 0xff;

export interface CollectionKey {
  /** The names of the collections that hold the key, outermost first. */
  readonly names: readonly string[];
  /** The key within the innermost collection. It is a view of the stored key. */
  readonly key: Uint8Array;
}

/**
 * Splits a stored key into its collection and its own bytes. Returns undefined if it is not the key of a collection.
 */
export function splitCollectionKey(stored: Uint8Array): CollectionKey | undefined {
  if (stored[0] !== COLLECTIONS_MARK[0] || stored[1] !== COLLECTIONS_MARK[1]) return undefined;
  const names: string[] = [];
  for (let rest = stored.subarray(COLLECTIONS_MARK.length); ;) {
    const end = rest.findIndex((byte) => byte >= INNER);
    if (end <= 0 || !isUtf8(rest.subarray(0, end))) return undefined;
    names.push(Buffer.from(rest.subarray(0, end)).toString());
    if (rest[end] === OWN) return { names, key: rest.subarray(end + 1) };
    rest = rest.subarray(end + 1);
  }
}

/**
 * True for the nested collections in which a defined collection keeps its rows, entries and definition
 * (indexes/format/layout.ts).
 */
export function isInternalName(name: string): boolean {
  return name.startsWith('\0') && /^(?:i\d+|r|z)$/.test(name.slice(1));
}
