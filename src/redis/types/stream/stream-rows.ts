/** The kinds of rows of a stream, and trees whose root has a row. See docs/internals/formats/redis-stream.md. */

import type { Collection } from '../../keyspace/collection.js';
import type { TreeRows } from '../tree/tree-rows.js';
import { Tree } from '../tree/tree.js';

// Tags: on disk, frozen.
export const ENTRY = 0x65; // 'e'
export const GROUP = 0x67; // 'g'
export const CONSUMER = 0x63; // 'c'
export const CONSUMER_ACTIVITY = 0x61; // 'a'
export const CONSUMER_NAME = 0x6e; // 'n'
export const ENTRIES_ROOT = 0x45; // 'E'
export const GROUPS_ROOT = 0x47; // 'G'
export const CONSUMERS_ROOT = 0x43; // 'C'

export interface StreamRows {
  readonly collection: Collection;
  /** Its counter also numbers groups and consumers. */
  readonly trees: TreeRows;
}

/** A tree whose root is read when it is needed. The caller stores `size`; an empty tree has no row. */
export class StoredTree {
  readonly #rows: StreamRows;
  readonly #tag: number;
  readonly #number: number;
  readonly #storedSize: number;
  #storedRoot: Uint8Array | undefined;
  #tree: Tree | undefined;

  constructor(rows: StreamRows, tag: number, number: number, size: number) {
    this.#rows = rows;
    this.#tag = tag;
    this.#number = number;
    this.#storedSize = size;
  }

  get size(): number {
    return this.#tree?.size ?? this.#storedSize;
  }

  get tree(): Tree {
    if (this.#tree === undefined) {
      const { collection, trees } = this.#rows;
      this.#tree = new Tree(trees, this.#storedSize === 0 ? undefined : collection.require(this.#tag, this.#number));
      this.#storedRoot = this.#tree.root;
    }
    return this.#tree;
  }

  save(): void {
    const tree = this.#tree;
    if (tree === undefined || tree.root === this.#storedRoot) return;
    if (tree.size === 0) this.#rows.collection.delete(this.#tag, this.#number);
    else this.#rows.collection.put(this.#tag, this.#number, tree.root);
    this.#storedRoot = tree.root;
  }
}
