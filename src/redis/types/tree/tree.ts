/**
 * A counted B+tree in the rows of a collection: byte keys of any length in their order, each with a short value. A key
 * is found by its bytes or by its rank (its position, from 0) in O(log n). See docs/internals/formats/redis-tree.md.
 *
 * The root is not a row. After a change the caller stores `tree.root` and `rows.next`:
 *
 *   const rows = new TreeRows(collection, next); // one for all trees of the collection
 *   const tree = new Tree(rows, root);
 *   tree.put(key, value);
 *
 * Keys and values that are returned stay valid, and must not be altered. Those that are given are copied.
 */

import { assert } from '../../../base/assert.js';
import {
  cellCount,
  childRow,
  EMPTY_PAGE,
  entriesBefore,
  entryCount,
  isLeaf,
  NO_BYTES,
  type Page,
  PREFIX_BYTES,
  storedPage,
  valueAt,
} from '../../rows/page.js';
import { buildPages, Insertion } from './insertion.js';
import { lowestRoot, withoutKey, withoutRanks } from './removal.js';
import { childIndex, compareInPage, keyIndex, visitCells, visitRanks } from './search.js';
import { rowsOfKey, type TreeEntry, type TreeRows } from './tree-rows.js';

const PORTION_FIRST = 16;
const PORTION_MAX = 4096;

export class Tree {
  readonly #rows: TreeRows;
  #root: Page;

  /** A missing or zero-length root gives an empty tree. */
  constructor(rows: TreeRows, root: Uint8Array = EMPTY_PAGE) {
    this.#rows = rows;
    this.#root = root.length === 0 ? EMPTY_PAGE : storedPage(root);
  }

  /** The root page, of at most PAGE_BYTES_MAX bytes. Each change replaces the array. */
  get root(): Uint8Array {
    return this.#root;
  }

  /** The number of entries. Reads no row. */
  get size(): number {
    return entryCount(this.#root);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const rows = this.#rows;
    let page = this.#root;
    while (!isLeaf(page)) page = rows.child(page, childIndex(rows, page, key));
    const index = keyIndex(rows, page, key);
    return index < 0 ? undefined : valueAt(page, index);
  }

  /** The number of keys below this one, which need not be there. */
  rank(key: Uint8Array): number {
    return this.#rank(key, 0);
  }

  /** The number of keys below or equal to this one. */
  rankAfter(key: Uint8Array): number {
    return this.#rank(key, 1);
  }

  at(rank: number): TreeEntry | undefined {
    return this.slice(rank, rank + 1)[0];
  }

  /** The key of a rank that is there; or, of a longer key, a prefix of at least `bytesWanted`. */
  keyPrefixAt(rank: number, bytesWanted: number): Uint8Array {
    let key = NO_BYTES;
    visitRanks(this.#rows, this.#root, rank, rank + 1, (leaf, index) => {
      key = this.#rows.keyAt(leaf, index, bytesWanted);
    });
    return key;
  }

  /** The entries of the ranks [from, to), ascending. A cluster fetches each level in one call. */
  slice(from: number, to: number): TreeEntry[] {
    const rows = this.#rows;
    const entries: TreeEntry[] = [];
    if (from >= to) return entries;
    prefetchRankRanges(rows, this.#root, () => [[from, to]], true);
    visitRanks(rows, this.#root, from, to, (leaf, index) => {
      entries.push({ key: rows.keyAt(leaf, index), value: valueAt(leaf, index) });
    });
    return entries;
  }

  /** Like `slice`, but reads in growing portions. No key may be added or deleted during the iteration. */
  *entries(from = 0, to = this.size, isReverse = false): Generator<TreeEntry> {
    let low = Math.max(from, 0);
    let high = Math.min(to, this.size);
    for (let portion = PORTION_FIRST; low < high; portion *= 4) {
      // Each fetch runs the command again, so a cluster needs portions that keep growing.
      const count = Math.min(portion, high - low, this.#rows.isRemote ? Infinity : PORTION_MAX);
      if (isReverse) {
        yield* this.slice(high - count, high).reverse();
        high -= count;
      } else {
        yield* this.slice(low, low + count);
        low += count;
      }
    }
  }

  /**
   * Sets a key and returns true if it is new. The value has at most VALUE_BYTES_MAX bytes. Ordered inserts leave full
   * pages.
   */
  put(key: Uint8Array, value: Uint8Array = NO_BYTES): boolean {
    const insertion = new Insertion(this.#rows, key, value);
    this.#root = insertion.intoRoot(this.#root);
    return insertion.isNew;
  }

  /** Fills an empty tree, and writes each page once. The keys must ascend strictly. */
  build(entries: Iterable<TreeEntry>): void {
    assert(cellCount(this.#root) === 0, 'tree: only an empty tree is built');
    this.#root = buildPages(this.#rows, entries);
  }

  /** Deletes a key. Returns true if it existed. */
  delete(key: Uint8Array): boolean {
    const root = withoutKey(this.#rows, this.#root, key);
    if (root === undefined) return false;
    this.#root = lowestRoot(this.#rows, root);
    return true;
  }

  /** Deletes the ranks [from, to), at the cost of their pages. An empty tree has no rows. */
  deleteRanks(from: number, to: number): void {
    if (Math.max(from, 0) >= Math.min(to, this.size)) return;
    prefetchRankRanges(this.#rows, this.#root, () => [[from, to]], false);
    this.#root = lowestRoot(this.#rows, withoutRanks(this.#rows, this.#root, from, to));
  }

  /** Announces that these keys will be looked up, put or deleted next. See Collection.prefetch. */
  prefetchKeys(keys: () => Iterable<Uint8Array>, isForDelete = false): void {
    if (this.#rows.isRemote) prefetchKeyPaths(this.#rows, this.#root, [...keys()], isForDelete);
  }

  /** Announces that the entries at these ranks will be read next. */
  prefetchRanks(ranks: readonly number[]): void {
    prefetchRankRanges(this.#rows, this.#root, () => ranks.map((rank) => [rank, rank + 1]), true);
  }

  #rank(key: Uint8Array, ifFound: number): number {
    const rows = this.#rows;
    let page = this.#root;
    let rank = 0;
    while (!isLeaf(page)) {
      const index = childIndex(rows, page, key);
      rank += entriesBefore(page, index);
      page = rows.child(page, index);
    }
    const index = keyIndex(rows, page, key);
    return rank + (index < 0 ? ~index : index + ifFound);
  }
}

/**
 * Fetches the pages of ranges [from, to) of ranks from a cluster, level by level, and their long keys if `withKeys`.
 */
function prefetchRankRanges(
  rows: TreeRows,
  root: Page,
  ranges: () => readonly (readonly [from: number, to: number])[],
  withKeys: boolean,
): void {
  if (!rows.isRemote) return;
  let level = ranges().map(([from, to]) => ({ page: root, from, to }));
  while (level.length > 0) {
    const wanted = new Set<number>();
    const below: { page: Page; index: number; from: number; to: number }[] = [];
    for (const { page, from, to } of level) {
      visitCells(page, from, to, (_, index, before) => {
        if (!isLeaf(page)) {
          wanted.add(childRow(page, index));
          below.push({ page, index, from: from - before, to: to - before });
        } else if (withKeys) {
          for (const row of rowsOfKey(page, index)) wanted.add(row);
        }
      });
    }
    rows.prefetch(wanted);
    level = below.map(({ page, index, from, to }) => ({ page: rows.child(page, index), from, to }));
  }
}

interface KeyInPage {
  readonly page: Page;
  readonly key: Uint8Array;
}

/** Fetches the pages on the way to each key. A delete may merge them with their siblings. */
function prefetchKeyPaths(rows: TreeRows, root: Page, keys: readonly Uint8Array[], withSiblings: boolean): void {
  let level: KeyInPage[] = keys.map((key) => ({ page: root, key }));
  for (let first = level[0]; first !== undefined; first = level[0]) {
    rows.prefetch(rowsToCompare(level));
    if (isLeaf(first.page)) return;
    const wanted = new Set<number>();
    const below = level.map(({ page, key }) => {
      const index = childIndex(rows, page, key);
      wanted.add(childRow(page, index));
      if (withSiblings && index > 0) wanted.add(childRow(page, index - 1));
      if (withSiblings && index + 1 < cellCount(page)) wanted.add(childRow(page, index + 1));
      return { page, index, key };
    });
    rows.prefetch(wanted);
    level = below.map(({ page, index, key }) => ({ page: rows.child(page, index), key }));
  }
}

/**
 * Returns the rows of the long keys that a search must read, because their stored prefix equals that of the searched
 * key.
 */
function rowsToCompare(level: readonly KeyInPage[]): Set<number> {
  const wanted = new Set<number>();
  for (const { page, key } of level) {
    if (key.length < PREFIX_BYTES) continue;
    for (let i = 0; i < cellCount(page); i++) {
      if (compareInPage(page, i, key) !== undefined) continue;
      for (const row of rowsOfKey(page, i, key.length + 1)) wanted.add(row);
    }
  }
  return wanted;
}
