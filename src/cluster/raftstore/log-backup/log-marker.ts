/**
 * The row with which a backup follower proves that a cluster has not been rolled back (history-marker.ts).
 *
 *   id     16 random hexadecimal digits, "/" and the author
 *   key    "backup/log/", the first 4 of those digits, "/" and the author, in the notes family
 *   value  the 16 digits, a space, and a decimal counter
 *
 * A full backup writes its nonce (backup/log/bases.ts) in the same form, so that the stores accept it from every user
 * who may take a backup. All backups share the row NONCE_KEY, because the follower reads every version of it. The value
 * of that row may go on with a space and the marks of the stores from which the backup has read (store-witness.ts).
 *
 * A user who may only read all keys may write the rows that have that user as their author, so their number and size
 * are bounded.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import type { PutOperation, RowOperation } from '../../rpc/messages/kv.js';

/**
 * The author for a follower that does not know its user's name, because only its certificate has it. No user can have
 * this name.
 */
export const ANY_READER = '*';

const DIGITS = 16;
const KEY = /^backup\/log\/[0-9a-f]{4}\/(.+)$/;
const VALUE = /^([0-9a-f]{16}) (\d{1,15})$/;
const NONCE_VALUE = /^([0-9a-f]{16}) 0(?: ([\d:,]+))?$/;
/** Longer bytes match no pattern, and are not converted to text. */
const BYTES_MAX = 128;
const NONCE_BYTES_MAX = 65_536;

export interface Nonce {
  /** It has 16 hexadecimal digits. */
  readonly nonce: string;
  /** The `text` of a StoreWitness. */
  readonly marks: string;
}

const textOf = (bytes: Uint8Array, bytesMax = BYTES_MAX): string =>
  bytes.length > bytesMax ? '' : Buffer.from(bytes).toString('latin1');

export const markerKey = (id: string): Uint8Array => Buffer.from(`backup/log/${id.slice(0, 4)}${id.slice(DIGITS)}`);

export const NONCE_KEY: Uint8Array = Buffer.from(`backup/log/0000/${ANY_READER}`);

/**
 * Makes a marker's id from 16 random hexadecimal digits. Its key is never NONCE_KEY, which every full backup
 * overwrites.
 */
export const markerId = (digits: string, author: string): string => `${digits.replace(/^0000/, '0001')}/${author}`;

export const markerPut = (id: string, counter: number): PutOperation =>
  putOf(markerKey(id), `${id.slice(0, DIGITS)} ${counter}`);

export const noncePut = ({ nonce, marks }: Nonce): PutOperation => putOf(NONCE_KEY, `${nonce} 0 ${marks}`.trimEnd());

/** Decodes a value of the row NONCE_KEY. */
export function nonceOf(value: Uint8Array | undefined): Nonce | undefined {
  const [, nonce, marks = ''] = (value && NONCE_VALUE.exec(textOf(value, NONCE_BYTES_MAX))) ?? [];
  return nonce === undefined ? undefined : { nonce, marks };
}

function putOf(key: Uint8Array, text: string): PutOperation {
  const value = Buffer.from(text);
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
  if (operation.update !== undefined) return false;
  if (compareArrays(operation.key, NONCE_KEY) === 0 && nonceOf(operation.value) !== undefined) return true;
  if (!VALUE.test(textOf(operation.value))) return false;
  const [, author] = KEY.exec(textOf(operation.key)) ?? [];
  return author !== undefined && (author === user || author === ANY_READER);
}
