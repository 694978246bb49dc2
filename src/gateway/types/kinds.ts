/** The types of collections, by name. */
import type { CollectionType } from '../keyspace/head.js';
import type { CollectionKind } from './collection-kind.js';
import { LIST_KIND } from './list/list-kind.js';

const KINDS: Partial<Record<CollectionType, CollectionKind>> = {
  list: LIST_KIND,
};

export function kindOf(type: CollectionType): CollectionKind {
  return KINDS[type] as CollectionKind;
}
