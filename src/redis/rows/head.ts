/**
 * The value in the row of a key. A string is stored as it is. Any other type is stored as a head:
 *
 *   MARK (12 bytes) | type u8 | id length u8 | id | body
 *
 * The id names the rows of the collection; a collection without rows has none. The body belongs to the type. A string
 * that begins with MARK is stored as the body of a head, so no client can forge one. A chunked string
 * (chunked-string.ts) has a head of the same type. See docs/internals/redis.md.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { pooledBytes, pooledPart } from '../../base/bytes/pooled-bytes.js';
import { KIB } from '../../base/limits.js';
import { requireIntact } from './intact.js';

/** The index of a type in this list is its byte on disk, so the order must never change. */
const TYPES = ['string', 'list', 'set', 'zset', 'hash', 'stream'] as const;

export type ValueType = (typeof TYPES)[number];
export type CollectionType = Exclude<ValueType, 'string'>;

const MARK = Buffer.from('f86e6b769d3be1c7528af406', 'hex'); // on disk, frozen
const TYPE_AT = MARK.length;
const ID_LENGTH_AT = TYPE_AT + 1;
/** These first bytes of a value decide whether it is a head. */
export const HEAD_BYTES_MIN = ID_LENGTH_AT + 1;
/** No head of a collection is longer, so a longer value need not be read to know its type. */
export const HEAD_BYTES_MAX = 8 * KIB;

/** The first bytes of the body of a chunked string. No escaped string begins like this, because 0xff is not a type. */
export const CHUNKED_PREFIX: Uint8Array = Buffer.concat([MARK, Uint8Array.of(0xff)]); // on disk, frozen

/** True if bytes[start, start + length) is a head. */
export function isHead(bytes: Uint8Array, start = 0, length = bytes.length): boolean {
  if (length < HEAD_BYTES_MIN) return false;
  for (let i = 0; i < TYPE_AT; i++) if (bytes[start + i] !== MARK[i]) return false;
  return (bytes[start + TYPE_AT] as number) < TYPES.length;
}

/** True if the value is a head, or would become one if the byte at `at` were set to `byte`. */
export function isHeadWith(value: Uint8Array, at: number, byte: number): boolean {
  if (isHead(value)) return true;
  if (at >= HEAD_BYTES_MIN) return false;
  return isHead(Uint8Array.from(value.subarray(0, HEAD_BYTES_MIN), (old, i) => (i === at ? byte : old)));
}

export function typeOfValue(value: Uint8Array): ValueType {
  return isHead(value) ? (TYPES[value[TYPE_AT] as number] as ValueType) : 'string';
}

/** True if the value is the head of a chunked string. */
export function isChunkedHead(value: Uint8Array): boolean {
  if (!isHead(value) || TYPES[value[TYPE_AT] as number] !== 'string') return false;
  const start = bodyStart(value);
  return CHUNKED_PREFIX.every((byte, i) => value[start + i] === byte);
}

/** Returns the collection id in a value, or undefined if the value has no rows. */
export function idOfValue(value: Uint8Array): Uint8Array | undefined {
  return isHead(value) ? idOfHead(value) : undefined;
}

export function idOfHead(head: Uint8Array): Uint8Array | undefined {
  const length = head[ID_LENGTH_AT] as number;
  // A head that was cut off in its id must still be deletable. The reaper finds its rows.
  if (length === 0 || bodyStart(head) > head.length) return undefined;
  return pooledPart(head, HEAD_BYTES_MIN, length);
}

export function bodyStart(head: Uint8Array): number {
  return HEAD_BYTES_MIN + (head[ID_LENGTH_AT] as number);
}

export function bodyOfHead(head: Uint8Array): Uint8Array {
  const start = bodyStart(head);
  requireIntact(start <= head.length);
  return pooledPart(head, start, head.length - start);
}

/** Copies body[0, length). */
export function encodeHead(type: ValueType, id: Uint8Array | undefined, body: Uint8Array, length: number): Uint8Array {
  const head = allocateHead(type, id, length);
  copyBytes(body, 0, head, head.length - length, length);
  return head;
}

/** The caller fills in the body: the last `length` bytes. */
export function allocateHead(type: ValueType, id: Uint8Array | undefined, length: number): Uint8Array {
  const idLength = id?.length ?? 0;
  const head = pooledBytes(HEAD_BYTES_MIN + idLength + length);
  copyBytes(MARK, 0, head, 0, MARK.length);
  head[TYPE_AT] = TYPES.indexOf(type);
  head[ID_LENGTH_AT] = idLength;
  if (id !== undefined) copyBytes(id, 0, head, HEAD_BYTES_MIN, idLength);
  return head;
}

/** Returns a copy of a head with another id. */
export function withId(head: Uint8Array, id: Uint8Array): Uint8Array {
  const body = bodyOfHead(head);
  return encodeHead(typeOfValue(head), id, body, body.length);
}
