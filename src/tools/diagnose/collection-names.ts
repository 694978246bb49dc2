/** Names the collection of a stored key, for the reports of `nokv largest` and `nokv find`. */

import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { META_NAME, ROWS_NAME } from '../../library/indexes/format/layout.js';
import { type CollectionPath, collectionPathOf, formatPath } from '../decoded-rows/collections.js';

/** Both fields are absent for a key outside collections. */
export interface CollectionPlace {
  /** The names of the collection and its ancestors, outermost first. */
  readonly collection?: CollectionPath;
  /** Absent for the rows of the application. */
  readonly part?: 'indexes' | 'definition' | 'metadata';
}

/** Returns the place of a stored key, and the offset at which the key within its collection begins. */
export function placeOfKey(stored: Uint8Array): [place: CollectionPlace, offset: number] {
  const split = splitCollectionKey(stored);
  const collection = collectionPathOf(split?.names ?? []);
  if (split === undefined || collection.length === 0) return [{}, 0];
  const offset = stored.length - split.key.length;
  const internal = split.names[collection.length];
  if (internal === undefined || internal === ROWS_NAME) return [{ collection }, offset];
  const part = internal === META_NAME ? 'definition' : /\d$/.test(internal) ? 'indexes' : 'metadata';
  return [{ collection, part }, offset];
}

/** Returns text such as "shop > orders (indexes)", or '' outside collections. */
export function formatPlace({ collection = [], part }: CollectionPlace): string {
  return formatPath(collection) + (part === undefined ? '' : ` (${part})`);
}
