/** What the commands on keys of any type need of each type of collection. */

import type { CollectionType } from '../rows/head.js';
import type { CollectionKind } from './collection-kind.js';
import { List } from './list/list.js';
import { sampledSize } from './sampled-size.js';
import { fieldsBytes } from './stream/entry-fields.js';
import { Stream } from './stream/stream.js';
import { TABLE_KIND } from './table/member-table.js';
import { SORTED_SET_KIND } from './zset/sorted-set.js';

/** The approximate overhead of a key of any type: its entries in the memtable and the index. */
export const KEY_OVERHEAD_BYTES = 64;

/** The default of Redis for list-max-listpack-size. */
const LISTPACK_BYTES_MAX = 8192;

const LIST_KIND: CollectionKind = {
  encoding: (collection) => (new List(collection).estimateBytes() <= LISTPACK_BYTES_MAX ? 'listpack' : 'quicklist'),
  bytes: (collection) => new List(collection).estimateBytes(),
  copy(from, to) {
    const source = new List(from);
    to.expectWrites(source.rowsToWrite(0, source.length));
    const copy = new List(to);
    for (const portion of source.portions()) copy.push('right', portion);
    copy.save();
  },
};

const SAMPLE_COUNT = 5;
/** The approximate overhead of an entry: its row key and its cell in the index. */
const ROW_OVERHEAD_BYTES = 40;

const STREAM_KIND: CollectionKind = {
  encoding: () => 'stream',
  bytes(collection) {
    const stream = new Stream(collection);
    const sizes = stream.slice(0, SAMPLE_COUNT).map(({ fields }) => fieldsBytes(fields));
    const sum = sizes.reduce((total, bytes) => total + bytes, 0);
    const entries = sampledSize(sum, Math.max(0, ...sizes), sizes.length, stream.length);
    const overhead = ROW_OVERHEAD_BYTES * (stream.length + stream.groups.size);
    return collection.body.length + overhead + entries;
  },
  copy(from, to) {
    const source = new Stream(from);
    const copy = new Stream(to);
    copy.copyEntries(source);
    for (const group of source.groups.all()) copy.groups.restore(group.toData());
    copy.save();
  },
};

const KINDS: Readonly<Record<CollectionType, CollectionKind>> = {
  stream: STREAM_KIND,
  hash: TABLE_KIND,
  set: TABLE_KIND,
  zset: SORTED_SET_KIND,
  list: LIST_KIND,
};

export function kindOf(type: CollectionType): CollectionKind {
  return KINDS[type];
}
