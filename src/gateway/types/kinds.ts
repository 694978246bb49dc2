/** The types of collections, by name. */
import type { CollectionType } from '../keyspace/head.js';
import type { CollectionKind } from './collection-kind.js';

const KINDS: Partial<Record<CollectionType, CollectionKind>> = {};

export function kindOf(type: CollectionType): CollectionKind {
  return KINDS[type] as CollectionKind;
}
