/**
 * The system rows of an embedded gateway. The rows of Redis keys are in the default family (see
 * redis/rows/row-keys.ts and docs/internals/redis.md).
 *
 *   key                                       value
 *   redis/empty                               the value of the empty key of database 0, with its expiry
 *   redis/expiry/ u8 db, u56 expiresAt, key   empty; one entry for each key that has an expiry and is still counted
 *   redis/expiry/ ff                          empty; the count has left out collections of the library
 *   redis/count                               u64 keys of database 0, u64 wall time of the count in ms, u64 keys with
 *                                             an expiry; for each other non-empty database: u64 keys, u64 db, u64 keys
 *                                             with an expiry
 *
 * Integers are big-endian in keys and little-endian in values.
 */

import { getU64, putU64, viewOf } from '../../../base/bytes/codec.js';
import { crc32 } from '../../../base/bytes/crc32.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../engine/key.js';
import { watchName } from '../../backend.js';
import { databaseOf, DATABASES, EMPTY_KEY, NO_DATABASE, type RowSpan } from '../../rows/row-keys.js';
import { rowOfStored } from '../local-rows.js';

export { EMPTY_KEY };
export const COUNT_KEY = Buffer.from('redis/count');
export const EXPIRY_PREFIX = Buffer.from('redis/expiry/');
/** The exclusive upper bound of the keys with EXPIRY_PREFIX. */
export const EXPIRY_END = Buffer.from('redis/expiry0');
/** The row lies in the expiry index, so that a recount by release 0.10.0, which includes collections, deletes it. */
export const OWN_COUNT_KEY = Buffer.concat([EXPIRY_PREFIX, Uint8Array.of(0xff)]);
const INDEX_HEAD_BYTES = EXPIRY_PREFIX.length + 8;
/**
 * Engine keys are limited in length, so for a longer key the index stores this many bytes, its checksum and its length.
 */
const INDEXED_BYTES_MAX = KEY_BYTES_MAX - INDEX_HEAD_BYTES - 8;

/**
 * The prefix of the names of system keys in maps. It cannot collide with user keys, whose names have only characters
 * below 0x100.
 */
const SYSTEM_MARK = '\u0100';

/** Returns the map key for an index key. */
function systemName(key: Uint8Array): string {
  return SYSTEM_MARK + watchName(key);
}

export function isSystemName(name: string): boolean {
  return name.startsWith(SYSTEM_MARK);
}

/** Returns the map key for a stored row. For a user key, that is its `watchName`. */
export function nameOfStored(family: number, key: Uint8Array): string {
  if (family === FAMILY_DEFAULT) return watchName(key);
  if (family !== FAMILY_SYSTEM) return watchName(rowOfStored(family, key));
  return key === EMPTY_KEY ? '' : systemName(key);
}

export function familyOfKey(key: Uint8Array): number {
  return key.length === 0 ? FAMILY_SYSTEM : FAMILY_DEFAULT;
}

/** Returns the engine's key for a Redis key, which is the same array unless the key is empty. */
export function storedKey(key: Uint8Array): Uint8Array {
  return key.length === 0 ? EMPTY_KEY : key;
}

/** Returns the index key for a key that expires at `expiresAt`. */
export function expiryKey(expiresAt: number, key: Uint8Array): Uint8Array {
  const isLong = key.length > INDEXED_BYTES_MAX;
  const indexed = isLong ? INDEXED_BYTES_MAX : key.length;
  const bytes = pooledBytes(INDEX_HEAD_BYTES + indexed + (isLong ? 8 : 0));
  putExpiryHead(bytes, databaseOf(key), expiresAt);
  bytes.set(isLong ? key.subarray(0, indexed) : key, INDEX_HEAD_BYTES);
  if (isLong) {
    const view = viewOf(bytes);
    view.setUint32(INDEX_HEAD_BYTES + indexed, crc32(key, 0, key.length));
    view.setUint32(INDEX_HEAD_BYTES + indexed + 4, key.length);
  }
  return bytes;
}

/** Returns the lower bound of the index keys for expiry times from `expiresAt` on. */
export function expiryBound(db: number, expiresAt: number): Uint8Array {
  const bytes = Buffer.alloc(INDEX_HEAD_BYTES);
  putExpiryHead(bytes, db, expiresAt);
  return bytes;
}

function putExpiryHead(bytes: Buffer, db: number, expiresAt: number): void {
  bytes.set(EXPIRY_PREFIX, 0);
  bytes.writeUInt32BE(Math.floor(expiresAt / 2 ** 32) >>> 0, EXPIRY_PREFIX.length);
  bytes.writeUInt32BE(expiresAt >>> 0, EXPIRY_PREFIX.length + 4);
  bytes[EXPIRY_PREFIX.length] = db;
}

/** Extracts the expiry time from an index key. */
export function expiryOfIndexKey(key: Uint8Array): number {
  const view = viewOf(key);
  return (view.getUint32(EXPIRY_PREFIX.length) & 0xffffff) * 2 ** 32 + view.getUint32(EXPIRY_PREFIX.length + 4);
}

/** Extracts the row key from an index key. Returns undefined if the row key was too long to be stored in full. */
export function keyOfIndexKey(key: Uint8Array): Uint8Array | undefined {
  return key.length === KEY_BYTES_MAX ? undefined : key.subarray(INDEX_HEAD_BYTES);
}

/** Returns the database to which a row or an index entry belongs, or NO_DATABASE. */
export function databaseOfStored(family: number, key: Uint8Array): number {
  if (family === FAMILY_DEFAULT) return databaseOf(key);
  if (family !== FAMILY_SYSTEM) return NO_DATABASE;
  return key === EMPTY_KEY ? 0 : (key[EXPIRY_PREFIX.length] as number);
}

/**
 * The key counts. Index KEYS + db counts the keys that are live, or expired but not yet subtracted. Index EXPIRING + db
 * counts those among them that have an expiry.
 */
export type Counts = number[];
export const KEYS = 0;
export const EXPIRING = DATABASES;
const NO_COUNTS: Readonly<Counts> = Array.from({ length: 2 * DATABASES }, () => 0);

export function noCounts(): Counts {
  return NO_COUNTS.slice();
}

export function addCount(counts: Counts, at: number, added: number): void {
  counts[at] = (counts[at] as number) + added;
}

const COUNT_BYTES = 24;

/** Encodes the value of COUNT_KEY. */
export function encodeCount(counts: Counts, atMs: number): Uint8Array {
  const used = [0];
  for (let db = 1; db < DATABASES; db++) if (counts[KEYS + db] !== 0) used.push(db);
  const bytes = Buffer.allocUnsafe(used.length * COUNT_BYTES);
  const view = viewOf(bytes);
  let at = 0;
  for (const db of used) {
    at = putU64(view, at, counts[KEYS + db] as number);
    at = putU64(view, at, db === 0 ? atMs : db);
    at = putU64(view, at, counts[EXPIRING + db] as number);
  }
  return bytes;
}

/** Decodes the value of COUNT_KEY. Returns undefined for the format of older builds, which stored a single number. */
export function decodeCount(bytes: Uint8Array): { counts: Counts; atMs: number } | undefined {
  if (bytes.length === 0 || bytes.length % COUNT_BYTES !== 0) return undefined;
  const view = viewOf(bytes);
  const counts = noCounts();
  for (let at = 0; at < bytes.length; at += COUNT_BYTES) {
    const db = at === 0 ? 0 : getU64(view, at + 8);
    counts[KEYS + db] = getU64(view, at);
    counts[EXPIRING + db] = getU64(view, at + 16);
  }
  return { counts, atMs: getU64(view, 8) };
}

/** Converts a span to the range options of a scan. */
export function rangeOfSpan({ start, end }: RowSpan): { gte: Uint8Array; lt?: Uint8Array } {
  return end === undefined ? { gte: start } : { gte: start, lt: end };
}
