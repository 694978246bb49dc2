/**
 * The row with which a backup follower proves that a cluster has not been rolled back (history-marker.ts).
 *
 *   id     16 random hexadecimal digits, "/" and the owner
 *   key    "backup/log/", the first 4 of those digits, "/" and the owner, in the notes family
 *   value  the 16 digits, a space, and a decimal counter
 *
 * A full backup writes its nonce (backup/log/bases.ts) in the same form, so that the stores accept it from every user who may take a
 * backup. All backups share the row NONCE_KEY, because the follower reads every version of it.
 *
 * A user who may only read all keys may write the rows that have that user as their owner, so their number and size are bounded.
 */
import { FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import type { PutOperation, RowOperation } from '../../rpc/messages/kv.js';

/** The owner for a follower that does not know its user's name, because only its certificate has it. No user can have this name. */
export const ANY_READER = '*';

const DIGITS = 16;
const KEY = /^backup\/log\/[0-9a-f]{4}\/(.+)$/;
const VALUE = /^([0-9a-f]{16}) (\d{1,15})$/;
/** Longer bytes match neither pattern, and are not converted to text. */
const BYTES_MAX = 128;

const textOf = (bytes: Uint8Array): string =>
  bytes.length > BYTES_MAX ? '' : Buffer.from(bytes).toString('latin1');

export const markerKey = (id: string): Uint8Array =>
  Buffer.from(`backup/log/${id.slice(0, 4)}${id.slice(DIGITS)}`);

export const NONCE_KEY: Uint8Array = Buffer.from(`backup/log/0000/${ANY_READER}`);

export const markerPut = (id: string, counter: number): PutOperation =>
  putOf(markerKey(id), id.slice(0, DIGITS), counter);

/** `nonce` has 16 hexadecimal digits. */
export const noncePut = (nonce: string): PutOperation => putOf(NONCE_KEY, nonce, 0);

/** Returns the nonce in a value of the row NONCE_KEY. */
export function nonceOf(value: Uint8Array | undefined): string | undefined {
  return value && VALUE.exec(textOf(value))?.[1];
}

function putOf(key: Uint8Array, digits: string, counter: number): PutOperation {
  const value = Buffer.from(`${digits} ${counter}`);
  return { type: 'put', family: FAMILY_REPLICATED_SYSTEM, key, value, ttlMs: 0, expiresAt: 0 };
}

/** Returns the counter of a row, or 0 if the row is absent or belongs to another marker. */
export function markerCounter(id: string, value: Uint8Array | undefined): number {
  const [, digits, counter] = VALUE.exec(value === undefined ? '' : textOf(value)) ?? [];
  return digits === id.slice(0, DIGITS) ? Number(counter) : 0;
}

/** True if the operation puts a marker that `user` may write without write access. */
export function isMarkerPutOf(operation: RowOperation, user: string | undefined): boolean {
  if (operation.type !== 'put' || operation.family !== FAMILY_REPLICATED_SYSTEM) return false;
  if (operation.update !== undefined || !VALUE.test(textOf(operation.value))) return false;
  const [, owner] = KEY.exec(textOf(operation.key)) ?? [];
  return owner !== undefined && (owner === user || owner === ANY_READER);
}
