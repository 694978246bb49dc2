/** Adds up the entries of each outermost collection during a pass in key order, in bounded memory. */

import { equalBytes } from '../../base/bytes/bytes.js';
import { COLLECTIONS_MARK, INNER, splitCollectionKey } from '../../base/rows/collection-key.js';
import { METADATA_NAME } from '../../base/rows/metadata-key.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE, userKeyOf } from '../key.js';

/** The bytes of the keys and values, with those of nested collections and indexes, before tables are compressed. */
export interface CollectionSize {
  readonly name: string;
  live_bytes: number;
  garbage_bytes: number;
}

const COLLECTIONS_MAX = 100;
const FAMILIES = [FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE];
/** The name follows the family and the mark. The encoding of keys escapes neither the mark nor the end of a name. */
const NAME_AT = 1 + COLLECTIONS_MARK.length;

export class CollectionSizes {
  #sizes = new Map<string, CollectionSize>();
  /** The collection of the previous entry, and that entry's key up to the end of the name. */
  #current: { readonly size: CollectionSize; readonly start: Uint8Array } | undefined;

  /** `key` is an encoded key. */
  add(key: Uint8Array, bytes: number, isLive: boolean): void {
    if (key[1] !== COLLECTIONS_MARK[0] || key[2] !== COLLECTIONS_MARK[1]) return;
    const size = this.#sizeOf(key);
    if (size !== undefined) size[isLive ? 'live_bytes' : 'garbage_bytes'] += bytes;
  }

  #sizeOf(key: Uint8Array): CollectionSize | undefined {
    if (this.#current !== undefined) {
      const { size, start } = this.#current;
      if ((key[start.length] ?? 0) >= INNER && equalBytes(start, 0, key, 0, start.length)) return size;
    }
    const name = FAMILIES.includes(key[0] as number) ? splitCollectionKey(userKeyOf(key))?.names[0] : undefined;
    if (name === undefined || name === METADATA_NAME) return undefined;
    // The entries of a collection are adjacent within a family, so the sizes that are dropped here are complete for it.
    if (this.#sizes.size >= 2 * COLLECTIONS_MAX) this.#sizes = new Map(this.largest().map((one) => [one.name, one]));
    const size = this.#sizes.getOrInsert(name, { name, live_bytes: 0, garbage_bytes: 0 });
    const end = key.findIndex((byte, at) => at >= NAME_AT && byte >= INNER);
    this.#current = { size, start: key.slice(0, end) };
    return size;
  }

  largest(): CollectionSize[] {
    return largestCollections(this.#sizes.values());
  }
}

/** Returns the largest of the collections, largest first. */
export function largestCollections(sizes: Iterable<CollectionSize>): CollectionSize[] {
  const bytesOf = (one: CollectionSize): number => one.live_bytes + one.garbage_bytes;
  return [...sizes].sort((a, b) => bytesOf(b) - bytesOf(a)).slice(0, COLLECTIONS_MAX);
}
