/**
 * The keys of the rows of a collection: section, id of the collection, tag, then a name or a number. See
 * docs/internals/redis-storage.md.
 *
 * Ids and numbers are written in digits of 7 bits with the top bit set, because the engine stores the bytes 0 and 1 of a
 * key as two bytes.
 */
// eslint-disable-next-line no-restricted-imports -- a hash is a pure function
import { createHash } from 'node:crypto';
import { copyBytes } from '../../base/bytes.js';
import { pooledBytes } from '../../base/pooled-bytes.js';
import { idOfValue } from './head.js';
import { type BoundedSpan, ELEMENT_ROWS, SECTION_BYTES } from './row-keys.js';

const BASE = 128;
const TIME_DIGITS = 4;
const RANDOM_DIGITS = 8;
export const ID_BYTES = TIME_DIGITS + RANDOM_DIGITS;
/** The length of the key prefix that all rows of one collection share. */
export const COLLECTION_PREFIX_BYTES = SECTION_BYTES + ID_BYTES;
const NAME_AT = COLLECTION_PREFIX_BYTES + 1;
/** A longer name is replaced by its SHA-256. */
const NAME_BYTES_MAX = 96;
/** The bit that is set in the tag when the name is hashed. */
const HASHED = 0x80;
/** The first byte of an encoded number is this value plus its digit count, so that numbers sort numerically. */
const NUMBER = 0x30;

function putDigits(bytes: Uint8Array, at: number, count: number, value: number): void {
  for (let i = count - 1, left = value; i >= 0; i--) {
    const next = Math.floor(left / BASE);
    bytes[at + i] = BASE + (left - next * BASE);
    left = next;
  }
}

/**
 * An id is the time in seconds, so that new collections are adjacent, plus 56 random bits, so that gateways need no shared
 * counter.
 */
export function newCollectionId(nowMs: number, random: () => number): Uint8Array {
  const id = new Uint8Array(ID_BYTES);
  putDigits(id, 0, TIME_DIGITS, Math.floor(nowMs / 1000));
  for (let at = TIME_DIGITS; at < ID_BYTES; at += 4) {
    putDigits(id, at, 4, Math.floor(random() * 2 ** 28));
  }
  return id;
}

/** Returns the id of the collection whose head is `value`, or undefined for a value that has no element rows. */
export function collectionIdOf(value: Uint8Array): Uint8Array | undefined {
  const id = idOfValue(value);
  return id?.length === ID_BYTES ? id : undefined;
}

function beginKey(id: Uint8Array, tag: number, nameBytes: number): Uint8Array {
  const key = pooledBytes(NAME_AT + nameBytes);
  copyBytes(ELEMENT_ROWS.start, 0, key, 0, SECTION_BYTES);
  copyBytes(id, 0, key, SECTION_BYTES, ID_BYTES);
  key[COLLECTION_PREFIX_BYTES] = tag;
  return key;
}

/** Builds the key of a row. `tag` is an ASCII letter. `name` is any bytes, or a non-negative safe integer; those sort numerically. */
export function elementKey(id: Uint8Array, tag: number, name: Uint8Array | number): Uint8Array {
  if (typeof name === 'number') {
    let digits = 1;
    for (let bound = BASE; name >= bound; bound *= BASE) digits++;
    const key = beginKey(id, tag, 1 + digits);
    key[NAME_AT] = NUMBER + digits;
    putDigits(key, NAME_AT + 1, digits, name);
    return key;
  }
  const isLong = name.length > NAME_BYTES_MAX;
  const stored = isLong ? createHash('sha256').update(name).digest() : name;
  const key = beginKey(id, isLong ? tag | HASHED : tag, stored.length);
  copyBytes(stored, 0, key, NAME_AT, stored.length);
  return key;
}

/** All rows of a collection. */
export function elementSpan(id: Uint8Array): BoundedSpan {
  return { start: beginKey(id, 0x20, 0), end: beginKey(id, 0xff, 0) };
}
