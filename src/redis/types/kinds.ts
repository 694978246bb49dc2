/** The types of collections, by name. */
import type { CollectionType } from '../keyspace/head.js';
import type { CollectionKind } from './collection-kind.js';
import { LIST_KIND } from './list/list-kind.js';
import { TABLE_KIND } from './table/member-table.js';
import { STREAM_KIND } from './stream/stream-kind.js';
import { SORTED_SET_KIND } from './zset/sorted-set.js';

/** The approximate overhead of a key of any type: its entries in the memtable and the index. */
export const KEY_OVERHEAD_BYTES = 64;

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
