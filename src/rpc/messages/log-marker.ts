/**
 * The row with which a backup follower proves that a cluster has not been rolled back (backup/follow/history-marker.ts).
 *
 *   key    "backup/log/" and the first 4 digits of the log's id, in the notes family
 *   value  the log's id of 16 hexadecimal digits, a space, and a decimal counter
 *
 * A user who may only read all keys may write these rows, so their number and size are bounded.
 */
import { FAMILY_NOTES } from '../../engine/key.js';
import type { PutOperation, RowOperation } from './kv.js';

const KEY = /^backup\/log\/[0-9a-f]{4}$/;
const VALUE = /^([0-9a-f]{16}) (\d{1,15})$/;
/** Longer bytes match neither pattern, and are not converted to text. */
const BYTES_MAX = 64;

const textOf = (bytes: Uint8Array): string =>
  bytes.length > BYTES_MAX ? '' : Buffer.from(bytes).toString('latin1');

export const markerKey = (id: string): Uint8Array => Buffer.from(`backup/log/${id.slice(0, 4)}`);

export function markerPut(id: string, counter: number): PutOperation {
  const [key, value] = [markerKey(id), Buffer.from(`${id} ${counter}`)];
  return { type: 'put', family: FAMILY_NOTES, key, value, ttlMs: 0, expiresAt: 0 };
}

/** Returns the counter of a row, or 0 if the row is absent or belongs to another log. */
export function markerCounter(id: string, value: Uint8Array | undefined): number {
  const [, owner, counter] = VALUE.exec(value === undefined ? '' : textOf(value)) ?? [];
  return owner === id ? Number(counter) : 0;
}

export function isMarkerPut(operation: RowOperation): boolean {
  if (operation.type !== 'put' || operation.family !== FAMILY_NOTES) return false;
  if (operation.update !== undefined) return false;
  return KEY.test(textOf(operation.key)) && VALUE.test(textOf(operation.value));
}
