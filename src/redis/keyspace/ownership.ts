/**
 * Who owns the rows of a collection. Deleting a key never touches these rows: the reaper (reaper.ts) deletes them when
 * their owner no longer names them. Page: docs/internals/redis-storage.md.
 *
 *   owner row   id -> 'k', row key of the owner; or nothing: the rows were given up
 *   due row     u64 time, id -> nothing. Only a hint that tells the reaper when to look
 */
import { pooledBytes } from '../../base/pooled-bytes.js';
import { NO_EXPIRY, type View } from '../backend.js';
import { ID_BYTES } from './element-keys.js';
import { DUE_ROWS, OWNER_ROWS, SECTION_BYTES } from './row-keys.js';

const NOTHING = new Uint8Array(0);
const OWNED = Uint8Array.of(0x6b);

export function ownerKey(id: Uint8Array): Uint8Array {
  return Buffer.concat([OWNER_ROWS.start, id]);
}

/** Without an id: the least due row of this time. */
export function dueKey(atMs: number, id: Uint8Array = NOTHING): Uint8Array {
  const key = pooledBytes(SECTION_BYTES + 8 + id.length);
  key.set(DUE_ROWS.start);
  key.writeBigUInt64BE(BigInt(Math.min(atMs, Number.MAX_SAFE_INTEGER)), SECTION_BYTES);
  key.set(id, SECTION_BYTES + 8);
  return key;
}

/** The id in the key of an owner row or a due row. */
export function idOfRow(key: Uint8Array): Uint8Array {
  return key.subarray(-ID_BYTES);
}

/** The row key in the value of an owner row; undefined: the rows were given up. */
export function ownerIn(value: Uint8Array): Uint8Array | undefined {
  return value.length === 0 ? undefined : value.subarray(OWNED.length);
}

export function setOwner(view: View, id: Uint8Array, row: Uint8Array): void {
  view.putRow(ownerKey(id), Buffer.concat([OWNED, row]));
}

/** The owner expires at another time. Both may be NO_EXPIRY. */
export function moveDue(view: View, id: Uint8Array, before: number, after: number): void {
  if (before === after) return;
  if (before !== NO_EXPIRY) view.deleteRow(dueKey(before, id));
  if (after !== NO_EXPIRY) view.putRow(dueKey(after, id), NOTHING);
}

/** Nobody needs the rows any more. `expiresAt`: of their owner. */
export function giveUpRows(view: View, id: Uint8Array, expiresAt: number): void {
  view.putRow(ownerKey(id), NOTHING);
  moveDue(view, id, expiresAt, view.nowMs);
}
