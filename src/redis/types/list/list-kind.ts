/** Lists for the commands on keys of any type. */
import type { CollectionKind } from '../collection-kind.js';
import { List } from './list.js';

/** The default of Redis for list-max-listpack-size. */
const LISTPACK_BYTES_MAX = 8192;

export const LIST_KIND: CollectionKind = {
  encoding: (collection) =>
    new List(collection).estimateBytes() <= LISTPACK_BYTES_MAX ? 'listpack' : 'quicklist',
  bytes: (collection) => new List(collection).estimateBytes(),
  copy(from, to) {
    const source = new List(from);
    to.expectWrites(source.rowsToWrite(0, source.length));
    const copy = new List(to);
    for (const portion of source.portions()) copy.push('right', portion);
    copy.save();
  },
};
