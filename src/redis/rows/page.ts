/**
 * A page of a tree. Pages are never altered: a change makes a new one. See docs/internals/formats/redis-tree.md.
 *
 *   page        level u8 (0: leaf) | cell count u8 | end of each cell u16, from the first cell on | cells
 *   cell        stored key | value
 *   stored key  length u8 | key, or LONG_KEY | first PREFIX_BYTES of the key | first row u40 | length u40
 *   value       of a branch: row of the child u40 | entries under it u40
 *
 * Numbers are little-endian. The key of a branch cell is above all keys of the children before it, and not above any
 * key of its own child. The first cell of a branch has the empty key.
 */

import { bufferOver, copyBytes } from '../../base/bytes/bytes.js';
import { pooledBytes, pooledShifted } from '../../base/bytes/pooled-bytes.js';
import { requireIntact } from './intact.js';

export type Page = Uint8Array;

/**
 * The page size limit. It keeps a head with a root page out of the value log. A cell takes at least 4 bytes, so the
 * count fits a byte.
 */
export const PAGE_BYTES_MAX = 896;
/** Two cells of any size fit in a page. */
export const VALUE_BYTES_MAX = 256;
export const INLINE_KEY_BYTES_MAX = 136;
export const LONG_KEY = 0xff; // on disk, frozen
export const PREFIX_BYTES = 48; // on disk, frozen
export const NUMBER_BYTES = 5; // on disk, frozen
export const LONG_KEY_BYTES = 1 + PREFIX_BYTES + 2 * NUMBER_BYTES;
export const HEADER_BYTES = 2;
/** The per-cell overhead: the u16 that stores the cell's end. */
export const END_BYTES = 2;

export const NO_BYTES: Uint8Array = Buffer.alloc(0);
export const EMPTY_PAGE: Page = Buffer.alloc(HEADER_BYTES);
/** The stored form of the empty key. */
export const EMPTY_KEY: Uint8Array = Buffer.alloc(1);

export function readNumber(bytes: Uint8Array, at: number): number {
  const low = readU16(bytes, at) | ((bytes[at + 2] as number) << 16);
  return low + readU16(bytes, at + 3) * 0x1000000;
}

export function writeNumber(bytes: Uint8Array, at: number, value: number): void {
  writeU16(bytes, at, value);
  writeU16(bytes, at + 2, value >>> 16);
  bytes[at + 4] = value / 2 ** 32;
}

function readU16(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

function writeU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

/** A view of bytes[start, end). */
export function partOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return start === end ? NO_BYTES : bufferOver(bytes.buffer, bytes.byteOffset + start, end - start);
}

export function levelOf(page: Page): number {
  return page[0] as number;
}

export function isLeaf(page: Page): boolean {
  return page[0] === 0;
}

export function cellCount(page: Page): number {
  return page[1] as number;
}

/** The bytes of the cells before this one. */
function bytesBefore(page: Page, index: number): number {
  return index === 0 ? 0 : readU16(page, HEADER_BYTES + END_BYTES * (index - 1));
}

/** Where a cell begins. The cell count as the index gives the end of the page. */
export function cellStart(page: Page, index: number): number {
  return HEADER_BYTES + END_BYTES * cellCount(page) + bytesBefore(page, index);
}

/** Where the stored key that begins at `at` ends. */
export function keyEnd(bytes: Uint8Array, at: number): number {
  const length = bytes[at] as number;
  return at + (length === LONG_KEY ? LONG_KEY_BYTES : 1 + length);
}

/** Validates a stored page. @throws RedisError unless its cells fill it exactly, and each holds its key */
export function storedPage(page: Uint8Array): Page {
  const first = cellStart(page, 0);
  const valueBytesMin = isLeaf(page) ? 0 : 2 * NUMBER_BYTES;
  let at = first;
  for (let endAt = HEADER_BYTES; endAt < first; endAt += END_BYTES) {
    const end = first + readU16(page, endAt);
    requireIntact(keyEnd(page, at) + valueBytesMin <= end);
    at = end;
  }
  requireIntact(at === page.length);
  return page;
}

export function storedKeyAt(page: Page, index: number): Uint8Array {
  const at = cellStart(page, index);
  return partOf(page, at, keyEnd(page, at));
}

export function valueAt(page: Page, index: number): Uint8Array {
  return partOf(page, keyEnd(page, cellStart(page, index)), cellStart(page, index + 1));
}

export function childRow(branch: Page, index: number): number {
  return readNumber(branch, cellStart(branch, index + 1) - 2 * NUMBER_BYTES);
}

/** The number of entries under a child. */
export function childEntries(branch: Page, index: number): number {
  return readNumber(branch, cellStart(branch, index + 1) - NUMBER_BYTES);
}

/** The number of entries under the children before this one. */
export function entriesBefore(branch: Page, index: number): number {
  let sum = 0;
  for (let i = 0; i < index; i++) sum += childEntries(branch, i);
  return sum;
}

/** The number of entries in or under a page. */
export function entryCount(page: Page): number {
  return isLeaf(page) ? cellCount(page) : entriesBefore(page, cellCount(page));
}

export function branchCell(storedKey: Uint8Array, row: number, entries: number): Uint8Array {
  const cell = pooledBytes(storedKey.length + 2 * NUMBER_BYTES);
  cell.set(storedKey);
  writeNumber(cell, storedKey.length, row);
  writeNumber(cell, storedKey.length + NUMBER_BYTES, entries);
  return cell;
}

export function cellsOf(page: Page): Uint8Array[] {
  const cells: Uint8Array[] = [];
  for (let i = 0; i < cellCount(page); i++) {
    cells.push(partOf(page, cellStart(page, i), cellStart(page, i + 1)));
  }
  return cells;
}

export function pageOf(level: number, cells: readonly Uint8Array[]): Page {
  const first = HEADER_BYTES + END_BYTES * cells.length;
  const page = pooledBytes(cells.reduce((sum, cell) => sum + cell.length, first));
  page[0] = level;
  page[1] = cells.length;
  let end = 0;
  cells.forEach((cell, i) => {
    page.set(cell, first + end);
    end += cell.length;
    writeU16(page, HEADER_BYTES + END_BYTES * i, end);
  });
  return page;
}

/** The page without the cells [from, to), and with `cell` in their place. */
export function spliced(page: Page, from: number, to: number, cell = NO_BYTES): Page {
  const count = cellCount(page);
  const moreCells = (cell.length === 0 ? 0 : 1) - (to - from);
  const keptBytes = bytesBefore(page, from);
  const moreBytes = cell.length - (bytesBefore(page, to) - keptBytes);
  const first = cellStart(page, 0);
  const rest = cellStart(page, to);
  const shift = END_BYTES * moreCells;
  // Moving bytes within a copy of the page is cheaper than copying its parts, each of which needs a view.
  const result = pooledShifted(page, rest, rest + moreBytes + shift, page.length + moreBytes + shift);
  // If the cells move left, the rest may already have replaced the last of the kept bytes, which then come from the
  // original.
  const intact = Math.max(0, keptBytes + Math.min(0, shift));
  if (shift !== 0) result.copyWithin(first + shift, first, first + intact);
  copyBytes(page, first + intact, result, first + shift + intact, keptBytes - intact);
  copyBytes(cell, 0, result, first + shift + keptBytes, cell.length);
  result[1] = count + moreCells;
  let at = HEADER_BYTES + END_BYTES * from;
  for (let i = cell.length === 0 ? to + 1 : to; i <= count; i++, at += END_BYTES) {
    writeU16(result, at, bytesBefore(page, i) + moreBytes);
  }
  return result;
}

export function withChildEntries(branch: Page, index: number, entries: number): Page {
  const result = pooledBytes(branch.length);
  result.set(branch);
  writeNumber(result, cellStart(branch, index + 1) - NUMBER_BYTES, entries);
  return result;
}

export function withFirstKey(branch: Page, storedKey: Uint8Array): Page {
  return spliced(branch, 0, 1, branchCell(storedKey, childRow(branch, 0), childEntries(branch, 0)));
}
