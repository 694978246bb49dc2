/**
 * Divides the members of a table into ranges that can be read independently. The cost of a range depends only on its
 * length.
 */

import type { MemberTable } from './member-table.js';

/** The end of the last range. It exceeds the table's size by the expired fields that are still stored. */
export function slotCount(table: MemberTable): number {
  return table.size + table.expiredCount;
}

/** Returns the live members of the range [from, to). A compact table is small, and keeps the order of Redis. */
export function namesIn(table: MemberTable, from: number, to: number): Uint8Array[] {
  return table.isCompact ? [...table.names()].slice(from, to) : table.namesInSlots(from, to);
}
