/** Finds the cells of a tree, by key and by rank. */

import { compareBytes } from '../../../base/bytes/bytes.js';
import { cellCount, cellStart, childEntries, isLeaf, LONG_KEY, type Page, PREFIX_BYTES } from '../../rows/page.js';
import type { TreeRows } from './tree-rows.js';

/**
 * Compares a cell's key with `key`. Returns undefined if the key is long and its stored prefix does not decide the
 * order.
 */
export function compareInPage(page: Page, index: number, key: Uint8Array): number | undefined {
  const at = cellStart(page, index);
  const length = page[at] as number;
  if (length !== LONG_KEY) return compareBytes(page, at + 1, length, key, 0, key.length);
  const order = compareBytes(page, at + 1, PREFIX_BYTES, key, 0, Math.min(key.length, PREFIX_BYTES));
  return order === 0 ? undefined : order;
}

/** The index of the key; or, when it is not there, ~(the index that it would get). */
export function keyIndex(rows: TreeRows, page: Page, key: Uint8Array): number {
  let low = 0;
  let high = cellCount(page);
  while (low < high) {
    const middle = (low + high) >>> 1;
    const order = compareInPage(page, middle, key) ?? Buffer.compare(rows.keyAt(page, middle, key.length + 1), key);
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return ~low;
}

/** The child that the key belongs to. */
export function childIndex(rows: TreeRows, branch: Page, key: Uint8Array): number {
  const index = keyIndex(rows, branch, key);
  return index < 0 ? ~index - 1 : index;
}

/** Visits the cells of one page that hold some of its ranks [from, to). `before`: the first rank of the cell. */
export function visitCells(
  page: Page,
  from: number,
  to: number,
  visit: (page: Page, index: number, before: number) => void,
): void {
  const count = cellCount(page);
  if (isLeaf(page)) {
    for (let i = Math.max(from, 0); i < count && i < to; i++) visit(page, i, i);
    return;
  }
  for (let i = 0, before = 0; i < count && before < to; i++) {
    const after = before + childEntries(page, i);
    if (after > from) visit(page, i, before);
    before = after;
  }
}

/** Visits the entries of the ranks [from, to) in or under a page, ascending. */
export function visitRanks(
  rows: TreeRows,
  page: Page,
  from: number,
  to: number,
  visit: (leaf: Page, index: number) => void,
): void {
  if (isLeaf(page)) {
    visitCells(page, from, to, visit);
    return;
  }
  visitCells(page, from, to, (_, index, before) => {
    visitRanks(rows, rows.child(page, index), from - before, to - before, visit);
  });
}
