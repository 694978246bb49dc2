/**
 * Reads and writes rows by the keys that they have in an export. The rows of local Redis collections appear there among
 * those of the default family, under the gateway's row keys, although a store keeps them in families of their own
 * (redis/backend/local-rows.ts).
 */

import { nameOfFamily } from '../../base/arguments/families.js';
import { boundsOf } from '../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import type { StoredRow } from '../../engine/read/row.js';
import { familyOfRow, rowOfStored, storedKeyOfRow, storedSpanOf } from '../../redis/backend/local-rows.js';
import { isParentRow } from '../../redis/keyspace/parent-rows.js';
import { idOfElementRow } from '../../redis/rows/element-keys.js';
import { isInSection, LIBRARY_ROWS, type RowSpan } from '../../redis/rows/row-keys.js';
import type { RowSnapshot, RowStore, RowWrite } from './row-store.js';

/**
 * True for an element row or a parent row of a local collection. A malformed key in their sections is an ordinary row.
 */
export function isLocalRow(key: Uint8Array | string): boolean {
  // Reserved keys are not valid UTF-8, so they never arrive as strings.
  if (typeof key === 'string' || familyOfRow(key) === FAMILY_DEFAULT) return false;
  return idOfElementRow(key) !== undefined || isParentRow(key);
}

/** Directs a write of the default family to the family that stores its row. */
export function storedWrite(write: RowWrite): RowWrite {
  const { key, columnFamily = 'default' } = write;
  if (columnFamily !== 'default' || typeof key === 'string' || !isLocalRow(key)) return write;
  return { ...write, key: storedKeyOfRow(key), columnFamily: nameOfFamily(familyOfRow(key)) };
}

/**
 * True for a row on which a running gateway acts, so that it must not become visible before the rows that precede it in
 * an export. A parent row can make the reaper delete its elements, and the catalog of the function libraries refers to
 * their code.
 */
export function dependsOnOtherRows({ key }: RowWrite): boolean {
  return typeof key !== 'string' && (isParentRow(key) || isInSection(LIBRARY_ROWS, key));
}

/** Returns the value of a row, from whichever family stores it. */
export async function readRow(store: Partial<Pick<RowStore, 'get'>>, row: Uint8Array): Promise<Uint8Array | undefined> {
  const columnFamily = nameOfFamily(familyOfRow(row));
  return (await store.get?.(storedKeyOfRow(row), { columnFamily }))?.value;
}

export async function hasRow(store: Partial<Pick<RowStore, 'get'>>, row: Uint8Array): Promise<boolean> {
  return (await readRow(store, row)) !== undefined;
}

/** Yields the rows of a span that lies within one reserved section. */
export async function* scanRows(
  store: Partial<Pick<RowSnapshot, 'scan'>>,
  span: RowSpan,
  options: { readonly keysOnly?: boolean } = {},
): AsyncGenerator<readonly StoredRow[], void, void> {
  const { family, ...stored } = storedSpanOf(span);
  const range = { ...boundsOf(stored), ...options, columnFamily: nameOfFamily(family) };
  for await (const page of store.scan?.(range) ?? []) {
    yield page.map((row) => ({ ...row, key: rowOfStored(family, row.key) }));
  }
}
