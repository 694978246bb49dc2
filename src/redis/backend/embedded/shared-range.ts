/** Reads the keys of database 0 past the collections of the library, with one seek for each collection. */

import { COLLECTIONS_RANGE, collectionSpanOf, type ForeignRows } from '../../../base/rows/foreign-keys.js';
import type { Db } from '../../../engine/db.js';
import { rangeOfSpan } from './layout.js';

/** The gateway stores no key with the layout of a collection (rows/row-keys.ts), so it needs no claims. */
export const COLLECTION_ROWS: ForeignRows = { spanFrom: collectionSpanOf };

/** Returns the keys that lie among the collections. A flush must delete them one by one. */
export function sharedKeysOf(db: Db): Uint8Array[] {
  const scan = db.scan({ keysOnly: true, ...rangeOfSpan(COLLECTIONS_RANGE) });
  scan.hideForeign(COLLECTION_ROWS);
  return Array.from(scan, ({ key }) => key);
}

export function hasCollections(db: Db): boolean {
  for (const { key } of db.scan({ keysOnly: true, ...rangeOfSpan(COLLECTIONS_RANGE) })) {
    if (collectionSpanOf(key) !== undefined) return true;
  }
  return false;
}
