/**
 * The ids of the entries of a stream in their order, by key or by rank. The newest ids are in one page in the body and
 * move to the tree together. So most appends, and readers that keep up, touch no page of the tree.
 */

import type { TreeEntry } from '../tree/tree-rows.js';
import { Tree } from '../tree/tree.js';
import { ENTRIES_ROOT, StoredTree, type StreamRows } from './stream-rows.js';

/** The maximum number of recent ids, chosen so that they fit in one page. */
const RECENT_COUNT_MAX = 24;

export class EntryIndex {
  readonly older: StoredTree;
  readonly recent: Tree;

  constructor(rows: StreamRows, olderCount = 0, recentPage?: Uint8Array) {
    this.older = new StoredTree(rows, ENTRIES_ROOT, 0, olderCount);
    this.recent = new Tree(rows.trees, recentPage);
  }

  get size(): number {
    return this.older.size + this.recent.size;
  }

  has(key: Uint8Array): boolean {
    return this.#treeOf(key).get(key) !== undefined;
  }

  /** The number of keys below or equal to this one. */
  rankAfter(key: Uint8Array): number {
    const rank = this.recent.rankAfter(key);
    return rank > 0 ? this.older.size + rank : this.older.tree.rankAfter(key);
  }

  /** The ranks [from, to). */
  slice(from: number, to: number): TreeEntry[] {
    const { size } = this.older;
    const recent = this.recent.slice(from - size, to - size);
    return from >= size ? recent : this.older.tree.slice(from, to).concat(recent);
  }

  /** Requires 0 <= rank < size. */
  at(rank: number): TreeEntry {
    return this.slice(rank, rank + 1)[0] as TreeEntry;
  }

  /** Requires a key above all others. */
  append(key: Uint8Array, value: Uint8Array): void {
    if (this.recent.size >= RECENT_COUNT_MAX) {
      // The last id stays in the recent page, because blocked readers ask for the entries after it.
      const count = this.recent.size - 1;
      for (const entry of this.recent.slice(0, count)) this.older.tree.put(entry.key, entry.value);
      this.recent.deleteRanks(0, count);
    }
    this.recent.put(key, value);
  }

  delete(key: Uint8Array): boolean {
    return this.#treeOf(key).delete(key);
  }

  deleteFirst(count: number): void {
    this.recent.deleteRanks(0, count - this.older.size);
    this.older.tree.deleteRanks(0, count);
  }

  /** See Tree.prefetchKeys. */
  prefetch(keys: readonly Uint8Array[], isForDelete: boolean): void {
    const older = keys.filter((key) => this.recent.rankAfter(key) === 0);
    if (older.length > 1) this.older.tree.prefetchKeys(() => older, isForDelete);
  }

  #treeOf(key: Uint8Array): Tree {
    return this.recent.rankAfter(key) > 0 ? this.recent : this.older.tree;
  }
}
