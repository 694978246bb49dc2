/** Finds the collections in a table file, with one seek for each. */

import { prefixEnd, successorOf } from '../../../base/key-range.js';
import { COLLECTIONS_MARK, splitCollectionKey } from '../../../base/rows/collection-key.js';
import type { EntryCursor } from '../../../engine/iterators/entry-cursor.js';
import { encodeKey, FAMILY_DEFAULT, userKeyOf } from '../../../engine/key.js';
import type { TableReader } from '../../../engine/sst/table-reader.js';
import { META_NAME } from '../../indexes/format/layout.js';

export const keyOfRow = ({ keyBytes, keyStart, keyLength }: EntryCursor): Uint8Array =>
  userKeyOf(keyBytes.subarray(keyStart, keyStart + keyLength));

/**
 * Yields a cursor at the first row of each collection, and at all definitions and positions. It is valid until the next
 * step.
 */
export function* collectionStartsIn(reader: TableReader): Generator<EntryCursor, void, void> {
  const row = reader.newCursor();
  try {
    for (let from: Uint8Array | undefined = COLLECTIONS_MARK; from !== undefined;) {
      const target = encodeKey(FAMILY_DEFAULT, from);
      row.seek(target, 0, target.length);
      if (!row.valid || row.keyBytes[row.keyStart] !== FAMILY_DEFAULT) return;
      const key = keyOfRow(row);
      // No name begins with 0xff, so the keys from there on, such as those of Redis, belong to no collection.
      if (key[COLLECTIONS_MARK.length] === 0xff) return;
      yield row;
      const split = splitCollectionKey(key);
      from =
        split === undefined || split.names.at(-1) === META_NAME
          ? successorOf(key)
          : prefixEnd(key.subarray(0, key.length - split.key.length));
    }
  } finally {
    row.close();
  }
}
