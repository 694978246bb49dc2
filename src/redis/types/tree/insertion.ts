/** Adds entries to a tree: one by one with splits of full pages, or all at once. */

import { assert } from '../../../base/assert.js';
import { compareArrays, sharedPrefixLength } from '../../../base/bytes/bytes.js';
import {
  branchCell,
  cellCount,
  cellStart,
  childEntries,
  childRow,
  EMPTY_KEY,
  END_BYTES,
  entryCount,
  HEADER_BYTES,
  isLeaf,
  levelOf,
  NO_BYTES,
  type Page,
  PAGE_BYTES_MAX,
  pageOf,
  PREFIX_BYTES,
  spliced,
  storedKeyAt,
  VALUE_BYTES_MAX,
  withChildEntries,
  withFirstKey,
} from '../../rows/page.js';
import { childIndex, keyIndex } from './search.js';
import type { TreeEntry, TreeRows } from './tree-rows.js';

/** The state of one insertion, which descends to a leaf and splits pages on the return path. */
export class Insertion {
  /** True if the key did not exist before. */
  isNew = false;
  readonly #rows: TreeRows;
  readonly #key: Uint8Array;
  readonly #value: Uint8Array;
  /** The key is below, or above, all others. */
  #isFirst = true;
  #isLast = true;

  constructor(rows: TreeRows, key: Uint8Array, value: Uint8Array) {
    this.#rows = rows;
    this.#key = key;
    this.#value = value;
  }

  /** Returns the new root. */
  intoRoot(root: Page): Page {
    const page = this.#into(root);
    if (page.length <= PAGE_BYTES_MAX) return page;
    const [left, rightCell] = this.#split(page);
    return pageOf(levelOf(page) + 1, [addPage(this.#rows, undefined, left), rightCell]);
  }

  /** Returns the changed page, which may be too long. The pages below it are written. */
  #into(page: Page): Page {
    if (isLeaf(page)) return this.#intoLeaf(page);
    const rows = this.#rows;
    const index = childIndex(rows, page, this.#key);
    this.#isFirst &&= index === 0;
    this.#isLast &&= index === cellCount(page) - 1;
    const row = childRow(page, index);
    const before = rows.child(page, index);
    const child = this.#into(before);
    if (child.length <= PAGE_BYTES_MAX) {
      if (child !== before) rows.write(row, child);
      if (!this.isNew) return page;
      return withChildEntries(page, index, childEntries(page, index) + 1);
    }
    const [left, rightCell] = this.#split(child);
    rows.write(row, left);
    return spliced(withChildEntries(page, index, entryCount(left)), index + 1, index + 1, rightCell);
  }

  /** Writes the right part of a page. Returns the left part, and the cell for the right one. */
  #split(page: Page): [left: Page, rightCell: Uint8Array] {
    const at = this.#splitIndex(page);
    const left = spliced(page, at, cellCount(page));
    return [left, addPage(this.#rows, left, spliced(page, 0, at))];
  }

  #intoLeaf(leaf: Page): Page {
    const index = keyIndex(this.#rows, leaf, this.#key);
    this.#isFirst &&= ~index === 0;
    this.#isLast &&= ~index === cellCount(leaf);
    if (index >= 0) {
      assert(this.#value.length <= VALUE_BYTES_MAX, 'tree: the value is too long');
      return spliced(leaf, index, index + 1, Buffer.concat([storedKeyAt(leaf, index), this.#value]));
    }
    this.isNew = true;
    return spliced(leaf, ~index, ~index, this.#rows.newCell(this.#key, this.#value));
  }

  /**
   * Chooses where to split. At either end of the tree it leaves a full page, which suits ordered inserts; otherwise it
   * splits near the middle.
   */
  #splitIndex(page: Page): number {
    if (this.#isLast) return cellCount(page) - 1;
    if (this.#isFirst) return 1;
    const offMiddle = (index: number): number =>
      Math.abs(cellStart(page, index) - cellStart(page, 0) + END_BYTES * index - page.length / 2);
    let at = 1;
    while (offMiddle(at + 1) < offMiddle(at)) at++;
    return at;
  }
}

/** Writes a new page that follows `left` on its level. Returns the cell for its parent. */
function addPage(rows: TreeRows, left: Page | undefined, page: Page): Uint8Array {
  const entries = entryCount(page);
  if (left === undefined) return branchCell(EMPTY_KEY, rows.add(page), entries);
  if (isLeaf(page)) {
    return branchCell(rows.newCell(separator(rows, left, page), NO_BYTES), rows.add(page), entries);
  }
  return branchCell(storedKeyAt(page, 0), rows.add(withFirstKey(page, EMPTY_KEY)), entries);
}

/** The shortest prefix of the first key of `right` that is above all keys of `left`. */
function separator(rows: TreeRows, left: Page, right: Page): Uint8Array {
  for (let wanted = PREFIX_BYTES; ; wanted *= 16) {
    const low = rows.keyAt(left, cellCount(left) - 1, wanted);
    const high = rows.keyAt(right, 0, wanted);
    const shared = sharedPrefixLength(low, 0, low.length, high, 0, high.length);
    if (shared < wanted) return high.subarray(0, shared + 1);
  }
}

/** Writes a tree of full pages, and returns its root. */
export function buildPages(rows: TreeRows, entries: Iterable<TreeEntry>): Page {
  return buildLevel(rows, 0, leafCells(rows, entries));
}

function* leafCells(rows: TreeRows, entries: Iterable<TreeEntry>): Generator<Uint8Array> {
  let last: Uint8Array | undefined;
  for (const { key, value } of entries) {
    assert(last === undefined || compareArrays(last, key) < 0, 'tree: the keys do not ascend');
    last = key;
    yield rows.newCell(key, value);
  }
}

function buildLevel(rows: TreeRows, level: number, cells: Iterable<Uint8Array>): Page {
  const parentCells: Uint8Array[] = [];
  let left: Page | undefined;
  let pending: Uint8Array[] = [];
  let bytes = HEADER_BYTES;
  for (const cell of cells) {
    if (bytes + END_BYTES + cell.length > PAGE_BYTES_MAX) {
      const page = pageOf(level, pending);
      parentCells.push(addPage(rows, left, page));
      left = page;
      pending = [];
      bytes = HEADER_BYTES;
    }
    pending.push(cell);
    bytes += END_BYTES + cell.length;
  }
  const last = pageOf(level, pending);
  if (left === undefined) return last;
  parentCells.push(addPage(rows, left, last));
  return buildLevel(rows, level + 1, parentCells);
}
