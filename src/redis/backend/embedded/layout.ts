/**
 * What the gateway keeps in a database beside the rows of gateway/keyspace/row-keys.ts, which lie in the default family.
 * Page: docs/internals/redis-storage.md.
 *
 *   family   key                                       value
 *   system   redis/empty                               the value of the empty key of database 0, with expiresAt
 *   system   redis/expiry/ u8 db, u56 expiresAt, key   nothing; one for every key that expires and is still counted
 *   system   redis/count                               u64 keys of database 0, u64 wall ms when counted, u64 keys that expire;
 *                                                      for each other database with keys: u64 keys, u64 db, u64 keys that expire
 *
 * Numbers of keys are big-endian, those of values little-endian.
 */
import { getU64, putU64, viewOf } from '../../../base/codec.js';
import { crc32 } from '../../../base/crc32.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../engine/key.js';
import { watchName } from '../../backend.js';
import { DATABASES, databaseOf, type RowSpan } from '../../keyspace/row-keys.js';

export const EMPTY_KEY = Buffer.from('redis/empty');
export const COUNT_KEY = Buffer.from('redis/count');
export const EXPIRY_PREFIX = Buffer.from('redis/expiry/');
/** The first key behind all of EXPIRY_PREFIX. */
export const EXPIRY_END = Buffer.from('redis/expiry0');
const INDEX_HEAD_BYTES = EXPIRY_PREFIX.length + 8;
/** Of a longer key the index holds so many bytes, its checksum and its length: the engine's keys end somewhere. */
const INDEXED_BYTES_MAX = KEY_BYTES_MAX - INDEX_HEAD_BYTES - 8;

/** Before the names of system keys in maps of names; a name of a user key has characters below 0x100 only. */
const SYSTEM_MARK = '\u0100';

/** An encoded index key as a name in maps. */
function systemName(key: Uint8Array): string {
  return SYSTEM_MARK + watchName(key);
}

export function isSystemName(name: string): boolean {
  return name.startsWith(SYSTEM_MARK);
}

/** The name of what is stored at a key: of a user key its `watchName`. */
export function nameOfStored(family: number, key: Uint8Array): string {
  if (family === FAMILY_DEFAULT) return watchName(key);
  return key === EMPTY_KEY ? '' : systemName(key);
}

export function familyOfKey(key: Uint8Array): number {
  return key.length === 0 ? FAMILY_SYSTEM : FAMILY_DEFAULT;
}

/** The engine's key for a Redis key; the same array unless it is empty. */
export function storedKey(key: Uint8Array): Uint8Array {
  return key.length === 0 ? EMPTY_KEY : key;
}

/** The index key of `key`, which is gone at `expiresAt`. */
export function expiryKey(expiresAt: number, key: Uint8Array): Uint8Array {
  const isLong = key.length > INDEXED_BYTES_MAX;
  const indexed = isLong ? INDEXED_BYTES_MAX : key.length;
  const bytes = new Uint8Array(INDEX_HEAD_BYTES + indexed + (isLong ? 8 : 0));
  putExpiryHead(bytes, databaseOf(key), expiresAt);
  bytes.set(isLong ? key.subarray(0, indexed) : key, INDEX_HEAD_BYTES);
  if (isLong) {
    const view = viewOf(bytes);
    view.setUint32(INDEX_HEAD_BYTES + indexed, crc32(key, 0, key.length));
    view.setUint32(INDEX_HEAD_BYTES + indexed + 4, key.length);
  }
  return bytes;
}

/** The least index key of a key that is gone at `expiresAt` or later. */
export function expiryBound(db: number, expiresAt: number): Uint8Array {
  const bytes = new Uint8Array(INDEX_HEAD_BYTES);
  putExpiryHead(bytes, db, expiresAt);
  return bytes;
}

function putExpiryHead(bytes: Uint8Array, db: number, expiresAt: number): void {
  bytes.set(EXPIRY_PREFIX, 0);
  const view = viewOf(bytes);
  view.setUint32(EXPIRY_PREFIX.length, Math.floor(expiresAt / 2 ** 32));
  view.setUint32(EXPIRY_PREFIX.length + 4, expiresAt >>> 0);
  bytes[EXPIRY_PREFIX.length] = db;
}

/** The time in an index key. */
export function expiryOfIndexKey(key: Uint8Array): number {
  const view = viewOf(key);
  return (
    (view.getUint32(EXPIRY_PREFIX.length) & 0xffffff) * 2 ** 32 +
    view.getUint32(EXPIRY_PREFIX.length + 4)
  );
}

/** The key in an index key; undefined when it is too long to be there whole. */
export function keyOfIndexKey(key: Uint8Array): Uint8Array | undefined {
  return key.length === KEY_BYTES_MAX ? undefined : key.subarray(INDEX_HEAD_BYTES);
}

/** The database that a key or an entry of the index belongs to, or NO_DATABASE. */
export function databaseOfStored(family: number, key: Uint8Array): number {
  if (family === FAMILY_DEFAULT) return databaseOf(key);
  return key === EMPTY_KEY ? 0 : (key[EXPIRY_PREFIX.length] as number);
}

/** At KEYS + db: keys that are live or not yet subtracted. At EXPIRING + db: those of them that expire. */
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

/** The value of COUNT_KEY. */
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

/** undefined: it is of a build that kept one number. */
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

/** A span as the options of a scan. */
export function rangeOfSpan({ start, end }: RowSpan): { gte: Uint8Array; lt?: Uint8Array } {
  return end === undefined ? { gte: start } : { gte: start, lt: end };
}
