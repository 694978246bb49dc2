/** What commands on keys of any type (COPY, OBJECT, MEMORY) ask of a type of collection. */

import type { Collection } from '../keyspace/collection.js';

export interface CollectionKind {
  /** For OBJECT ENCODING: what Redis would call a value of this size. */
  encoding(collection: Collection): string;
  /** For MEMORY USAGE: estimates the stored bytes. It reads at most a few rows. */
  bytes(collection: Collection): number;
  /** Fills a new collection with the same elements, and saves it. */
  copy(from: Collection, to: Collection): void;
}
