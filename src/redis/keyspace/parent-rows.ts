/**
 * Links the rows of a collection to their parent, the key that refers to them. Deleting a key never touches these rows:
 * the reaper (reaper.ts) deletes them once their parent no longer refers to them. See docs/internals/redis.md.
 *
 *   parent row      id -> 'k', row key of the parent; an empty value means that the rows were released
 *   due row         u64 time, id -> empty. It is only a hint that tells the reaper when to check the collection
 *   field due row   u64 time, id -> empty. It tells field-expirer.ts when the first field of a hash expires
 *
 * Due rows and field due rows are sorted by time, so they cannot lie in the region of a local collection. A cluster
 * gateway writes them after the command (see `setHint`), and may lose them. The reaper's round over all parent rows
 * makes up for that.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { NO_EXPIRY, type View } from '../backend.js';
import { isLocalId, SERIAL_BYTES } from '../rows/element-keys.js';
import {
  DUE_ROWS,
  FIELD_DUE_ROWS,
  isInSection,
  LOCAL_PARENT_ROWS,
  PARENT_ROWS,
  SECTION_BYTES,
} from '../rows/row-keys.js';

const OWNED = Uint8Array.of(0x6b);

export function parentRowKey(id: Uint8Array): Uint8Array {
  return Buffer.concat([(isLocalId(id) ? LOCAL_PARENT_ROWS : PARENT_ROWS).start, id]);
}

/** Builds the key of a due row. Without an id, it is the lower bound of all due rows of that time. */
export function dueKey(atMs: number, id: Uint8Array = EMPTY_BYTES): Uint8Array {
  return timedKey(DUE_ROWS.start, atMs, id);
}

/** Like `dueKey`, for a field due row. */
export function fieldDueKey(atMs: number, id: Uint8Array = EMPTY_BYTES): Uint8Array {
  return timedKey(FIELD_DUE_ROWS.start, atMs, id);
}

function timedKey(section: Uint8Array, atMs: number, id: Uint8Array): Uint8Array {
  const key = pooledBytes(SECTION_BYTES + 8 + id.length);
  key.set(section);
  key.writeBigUInt64BE(BigInt(Math.min(atMs, Number.MAX_SAFE_INTEGER)), SECTION_BYTES);
  key.set(id, SECTION_BYTES + 8);
  return key;
}

/** True for a parent row or a due row. Deleting a collection writes both. */
export function isParentOrDueRow(row: Uint8Array): boolean {
  return isParentRow(row) || isInSection(DUE_ROWS, row);
}

export function isParentRow(row: Uint8Array): boolean {
  if (isInSection(PARENT_ROWS, row)) return row.length === SECTION_BYTES + SERIAL_BYTES;
  return isInSection(LOCAL_PARENT_ROWS, row) && isLocalId(row.subarray(SECTION_BYTES));
}

/** The id in the key of a parent row, a due row or a field due row. */
export function idOfRow(key: Uint8Array): Uint8Array {
  const id = key.subarray(isInSection(LOCAL_PARENT_ROWS, key) ? SECTION_BYTES : SECTION_BYTES + 8);
  return isLocalId(id) ? id : key.subarray(-SERIAL_BYTES);
}

/** Returns the parent's row key from the value of a parent row, or undefined if the rows were released. */
export function parentIn(value: Uint8Array): Uint8Array | undefined {
  return value.length === 0 ? undefined : value.subarray(OWNED.length);
}

/** Builds the value of a parent row that names the key in `row`. */
export function parentValue(row: Uint8Array): Uint8Array {
  return Buffer.concat([OWNED, row]);
}

export function setParent(view: View, id: Uint8Array, row: Uint8Array): void {
  view.putRow(parentRowKey(id), parentValue(row));
}

/**
 * Writes or deletes a due row or a field due row. For a local collection on a cluster, this happens after the commit.
 */
export function setHint(view: View, key: Uint8Array, isPresent: boolean): void {
  if (view.hints !== undefined && isLocalId(idOfRow(key))) view.hints.push([key, isPresent ? 1 : 0]);
  else if (isPresent) view.putRow(key, EMPTY_BYTES);
  else view.deleteRow(key);
}

/** Moves the due row when the parent's expiry changes. Either time may be NO_EXPIRY. */
export function moveDue(view: View, id: Uint8Array, before: number, after: number): void {
  if (before === after) return;
  if (before !== NO_EXPIRY) setHint(view, dueKey(before, id), false);
  if (after !== NO_EXPIRY) setHint(view, dueKey(after, id), true);
}

/** Releases the rows of a collection to the reaper. `expiresAt` is the expiry of their parent. */
export function giveUpRows(view: View, id: Uint8Array, expiresAt: number): void {
  view.putRow(parentRowKey(id), EMPTY_BYTES);
  moveDue(view, id, expiresAt, view.nowMs);
}
