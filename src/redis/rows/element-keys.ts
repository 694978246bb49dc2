/**
 * The keys of the rows of a collection: section, id of the collection, tag, then a name or a number. See
 * docs/internals/redis.md.
 *
 *   id of a far collection     serial
 *   id of a local collection   place, PLACE_END, serial
 *
 * The place is the row key under which the collection got its rows, or a prefix of it. It stays the same when the key
 * is renamed.
 *
 * Serials and numbers are written in digits of 7 bits with the top bit set, because the engine stores the bytes 0 and 1
 * of a key as two bytes.
 */
// eslint-disable-next-line no-restricted-imports -- a hash is a pure function
import { createHash } from 'node:crypto';
import { copyBytes } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { idOfValue } from './head.js';
import {
  type BoundedSpan,
  ELEMENT_ROWS,
  EMPTY_KEY,
  isInSection,
  LOCAL_ELEMENT_ROWS,
  SECTION_BYTES,
} from './row-keys.js';

const BASE = 128;
const TIME_DIGITS = 4;
const RANDOM_DIGITS = 8;
export const SERIAL_BYTES = TIME_DIGITS + RANDOM_DIGITS;
/** The length of the key prefix that all rows of one far collection share. */
export const COLLECTION_PREFIX_BYTES = SECTION_BYTES + SERIAL_BYTES;
/**
 * Every row repeats the place, so a longer key is cut. Only a split key that shares these bytes can separate it from
 * its rows.
 */
const PLACE_BYTES_MAX = 128;
/**
 * The zeros sort the rows before every longer key, except those that continue with two zeros too. No place contains
 * these bytes, so no id is a prefix of another.
 */
const PLACE_END = Buffer.from('0000f86e', 'hex'); // on disk, frozen
const AFTER_PLACE_BYTES = PLACE_END.length + SERIAL_BYTES;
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
 * Returns the id of a local collection beside the row key `beside`, or without it the id of a far collection. A serial
 * is the time in seconds, so that new far collections are adjacent, plus 56 random bits, so that gateways need no
 * shared counter.
 */
export function newCollectionId(nowMs: number, random: () => number, beside?: Uint8Array): Uint8Array {
  const serial = new Uint8Array(SERIAL_BYTES);
  putDigits(serial, 0, TIME_DIGITS, Math.floor(nowMs / 1000));
  for (let at = TIME_DIGITS; at < SERIAL_BYTES; at += 4) {
    putDigits(serial, at, 4, Math.floor(random() * 2 ** 28));
  }
  if (beside === undefined) return serial;
  const key = beside.length === 0 ? EMPTY_KEY : beside.subarray(0, PLACE_BYTES_MAX);
  return Buffer.concat([key.subarray(0, placeEndIn(key, 0)), PLACE_END, serial]);
}

/** Returns an id with the place and the time of `id`, whose random digits depend only on `id` and `salt`. */
export function derivedCollectionId(id: Uint8Array, salt: number): Uint8Array {
  const digits = createHash('sha256').update(id).update(String(salt)).digest().subarray(0, RANDOM_DIGITS);
  return Buffer.concat([id.subarray(0, -RANDOM_DIGITS), digits.map((digit) => digit | BASE)]);
}

function isPlaceEnd(bytes: Uint8Array, at: number): boolean {
  for (let i = 0; i < PLACE_END.length; i++) if (bytes[at + i] !== PLACE_END[i]) return false;
  return true;
}

/** Returns the offset of the first PLACE_END from `start` on, or the length of `bytes`. */
function placeEndIn(bytes: Uint8Array, start: number): number {
  let at = bytes.indexOf(0, start);
  while (at >= 0 && !isPlaceEnd(bytes, at)) at = bytes.indexOf(0, at + 1);
  return at < 0 ? bytes.length : at;
}

export function isLocalId(id: Uint8Array): boolean {
  return id.length >= AFTER_PLACE_BYTES && isPlaceEnd(id, id.length - AFTER_PLACE_BYTES);
}

/** Returns the id in the key of an element row, or undefined for any other row. */
export function idOfElementRow(row: Uint8Array): Uint8Array | undefined {
  let end = Infinity;
  if (isInSection(ELEMENT_ROWS, row)) end = COLLECTION_PREFIX_BYTES;
  else if (isInSection(LOCAL_ELEMENT_ROWS, row)) end = placeEndIn(row, SECTION_BYTES) + AFTER_PLACE_BYTES;
  return end <= row.length ? row.subarray(SECTION_BYTES, end) : undefined;
}

/** Returns the id of the collection whose head is `value`, or undefined for a value that has no element rows. */
export function collectionIdOf(value: Uint8Array): Uint8Array | undefined {
  const id = idOfValue(value);
  return id !== undefined && (id.length === SERIAL_BYTES || isLocalId(id)) ? id : undefined;
}

function beginKey(id: Uint8Array, tag: number, nameBytes: number): Uint8Array {
  const isLocal = isLocalId(id);
  const idBytes = isLocal ? id.length : SERIAL_BYTES;
  const key = pooledBytes(SECTION_BYTES + idBytes + 1 + nameBytes);
  const section = (isLocal ? LOCAL_ELEMENT_ROWS : ELEMENT_ROWS).start;
  // For so few bytes, loops are faster than the `set` that copyBytes would call.
  for (let i = 0; i < SECTION_BYTES; i++) key[i] = section[i] as number;
  for (let i = 0; i < idBytes; i++) key[SECTION_BYTES + i] = id[i] as number;
  key[SECTION_BYTES + idBytes] = tag;
  return key;
}

/**
 * Builds the key of a row. `tag` is an ASCII letter. `name` is any bytes, or a non-negative safe integer; those sort
 * numerically.
 */
export function elementKey(id: Uint8Array, tag: number, name: Uint8Array | number): Uint8Array {
  if (typeof name === 'number') {
    let digits = 1;
    for (let bound = BASE; name >= bound; bound *= BASE) digits++;
    const key = beginKey(id, tag, 1 + digits);
    key[key.length - digits - 1] = NUMBER + digits;
    putDigits(key, key.length - digits, digits, name);
    return key;
  }
  const isLong = name.length > NAME_BYTES_MAX;
  const stored = isLong ? createHash('sha256').update(name).digest() : name;
  const key = beginKey(id, isLong ? tag | HASHED : tag, stored.length);
  copyBytes(stored, 0, key, key.length - stored.length, stored.length);
  return key;
}

/** All rows of a collection. */
export function elementSpan(id: Uint8Array): BoundedSpan {
  return { start: beginKey(id, 0x20, 0), end: beginKey(id, 0xff, 0) };
}
