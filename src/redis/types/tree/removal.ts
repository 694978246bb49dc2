/**
 * Removes entries from a tree. Each function returns the changed page, and writes the pages below it. An empty page is
 * deleted; a sparse one is merged with a sibling when the two fit in one.
 */

import {
  cellCount,
  cellsOf,
  childEntries,
  childRow,
  EMPTY_KEY,
  EMPTY_PAGE,
  entryCount,
  isLeaf,
  levelOf,
  type Page,
  PAGE_BYTES_MAX,
  pageOf,
  spliced,
  storedKeyAt,
  withChildEntries,
  withFirstKey,
} from '../../rows/page.js';
import { childIndex, keyIndex, visitCells } from './search.js';
import type { TreeRows } from './tree-rows.js';

/** A shorter page is sparse. */
const PAGE_BYTES_MIN = PAGE_BYTES_MAX / 4;

/** Returns the page without the key, or undefined if the key does not exist. */
export function withoutKey(rows: TreeRows, page: Page, key: Uint8Array): Page | undefined {
  if (isLeaf(page)) {
    const index = keyIndex(rows, page, key);
    return index < 0 ? undefined : withoutCells(rows, page, index, index + 1);
  }
  const index = childIndex(rows, page, key);
  const child = withoutKey(rows, rows.child(page, index), key);
  if (child === undefined) return undefined;
  const branch = withChild(rows, page, index, child);
  return isSparse(child) ? mergedAround(rows, branch, index) : branch;
}

/** The ranks [from, to) count from the first entry of the page, and may reach beyond it on both sides. */
export function withoutRanks(rows: TreeRows, page: Page, from: number, to: number): Page {
  if (isLeaf(page)) return withoutCells(rows, page, Math.max(from, 0), Math.min(to, cellCount(page)));
  let branch = page;
  const sparse: number[] = [];
  visitCells(page, from, to, (_, oldIndex, before) => {
    const index = oldIndex - (cellCount(page) - cellCount(branch));
    const child = withoutRanks(rows, rows.child(page, oldIndex), from - before, to - before);
    branch = withChild(rows, branch, index, child);
    if (isSparse(child) && sparse[0] !== index) sparse.unshift(index);
  });
  for (const index of sparse) branch = mergedAround(rows, branch, index);
  return branch;
}

/** Replaces a root that has one child by that child. */
export function lowestRoot(rows: TreeRows, root: Page): Page {
  if (cellCount(root) === 0) return EMPTY_PAGE;
  if (isLeaf(root) || cellCount(root) > 1) return root;
  const child = rows.child(root, 0);
  rows.delete(childRow(root, 0));
  return lowestRoot(rows, child);
}

function isSparse(page: Page): boolean {
  return page.length < PAGE_BYTES_MIN;
}

function withoutCells(rows: TreeRows, page: Page, from: number, to: number): Page {
  for (let i = from; i < to; i++) rows.releaseKey(page, i);
  return to - from === cellCount(page) ? EMPTY_PAGE : spliced(page, from, to);
}

/** Writes a child that has lost entries, or deletes it when it has none left. */
function withChild(rows: TreeRows, branch: Page, index: number, child: Page): Page {
  if (cellCount(child) > 0) {
    rows.write(childRow(branch, index), child);
    return withChildEntries(branch, index, entryCount(child));
  }
  rows.delete(childRow(branch, index));
  const rest = withoutCells(rows, branch, index, index + 1);
  if (index > 0 || cellCount(rest) === 0) return rest;
  rows.releaseKey(rest, 0);
  return withFirstKey(rest, EMPTY_KEY);
}

function mergedAround(rows: TreeRows, branch: Page, index: number): Page {
  return mergedLeft(rows, mergedLeft(rows, branch, index + 1), index);
}

/** Moves the cells of a child to the child before it, if both are there and the cells fit. */
function mergedLeft(rows: TreeRows, branch: Page, index: number): Page {
  if (index < 1 || index >= cellCount(branch)) return branch;
  const left = rows.child(branch, index - 1);
  const right = rows.child(branch, index);
  const key = storedKeyAt(branch, index);
  if (left.length + key.length + right.length > PAGE_BYTES_MAX) return branch;
  let merged: Page;
  if (isLeaf(left)) {
    rows.releaseKey(branch, index);
    merged = joined(left, right);
  } else {
    // The children at the seam become siblings, and may be sparse too.
    merged = mergedLeft(rows, joined(left, withFirstKey(right, key)), cellCount(left));
  }
  rows.write(childRow(branch, index - 1), merged);
  rows.delete(childRow(branch, index));
  const entries = childEntries(branch, index - 1) + childEntries(branch, index);
  return withChildEntries(spliced(branch, index, index + 1), index - 1, entries);
}

function joined(left: Page, right: Page): Page {
  return pageOf(levelOf(left), [...cellsOf(left), ...cellsOf(right)]);
}
