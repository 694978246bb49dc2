/** Fetches the rows that operations on a tree will read from a cluster, level by level. */
import { cellCount, childRow, isLeaf, type Page, PREFIX_BYTES } from './page.js';
import { childIndex, compareInPage, visitCells } from './search.js';
import { rowsOfKey, type TreeRows } from './tree-rows.js';

/** Fetches the pages of ranges [from, to) of ranks, and their long keys if `withKeys`. */
export function prefetchRankRanges(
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
export function prefetchKeyPaths(
  rows: TreeRows,
  root: Page,
  keys: readonly Uint8Array[],
  withSiblings: boolean,
): void {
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

/** Returns the rows of the long keys that a search must read, because their stored prefix equals that of the searched key. */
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
