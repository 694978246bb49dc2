/**
 * The encoded key: one order-preserving, prefix-free byte string for (column family, user key),
 * used by the memtables, tables, manifest and value log. Bytewise order of encoded keys is the order
 * of (family, user key). Page: docs/internals/formats/key.md.
 *
 *   family byte | user key, 0x00 -> 01 01 and 0x01 -> 01 02 | 0x00
 *
 * Since 0x00 occurs only as the last byte, no encoded key is a prefix of another, and
 * `encoded key + one byte 0x00` is its immediate successor: ranges are half-open [lower, upper).
 *
 * Internal order: (encoded key ascending, version descending, sequence descending).
 */

import { TextEncoder } from 'node:util';
import { copyThroughViews } from '../base/bytes/bytes.js';
import { viewOf } from '../base/bytes/codec.js';
import { rangeError, typeError } from '../base/errors.js';
import { ENCODED_KEY_BYTES_MAX, ENCODED_KEY_BYTES_MIN, KEY_BYTES_MAX } from '../base/limits.js';
import { END_IS_NO_KEY, isPrefixEnd } from '../base/prefix-end.js';
import { isBytes } from '../base/realms.js';
import {
  FAMILY_DEFAULT,
  FAMILY_LOCK,
  FAMILY_WRITE,
  FAMILY_REPLICATED_SYSTEM,
  FAMILY_ELEMENTS,
  FAMILY_OWNERS,
  FAMILY_PIECES,
  FAMILY_SYSTEM,
} from '../base/rows/family-bytes.js';
import { requireUtf8 } from '../base/text/utf8.js';

export {
  FAMILY_DEFAULT,
  FAMILY_LOCK,
  FAMILY_WRITE,
  FAMILY_REPLICATED_SYSTEM,
  FAMILY_ELEMENTS,
  FAMILY_OWNERS,
  COLLECTION_FAMILIES,
  DATA_FAMILIES,
  ROW_FAMILIES,
  locksOf,
  commitRecordsOf,
  FAMILY_PIECES,
  REGION_FAMILIES,
  FAMILY_SYSTEM,
} from '../base/rows/family-bytes.js';

const FAMILY_NAMES: Readonly<Record<number, string>> = {
  [FAMILY_DEFAULT]: 'default',
  [FAMILY_LOCK]: 'lock',
  [FAMILY_WRITE]: 'write',
  [FAMILY_REPLICATED_SYSTEM]: 'notes',
  [FAMILY_PIECES]: 'pieces',
  [FAMILY_ELEMENTS]: 'elements',
  [FAMILY_OWNERS]: 'owners',
  [FAMILY_SYSTEM]: 'system',
};

/** Returns the name of a family for display. */
export function familyName(family: number): string {
  return FAMILY_NAMES[family] ?? `0x${family.toString(16)}`;
}

export const KEY_TERMINATOR = 0x00; // on disk, frozen
const ESCAPE = 0x01; // on disk, frozen

const utf8 = new TextEncoder();

/**
 * Constants of the FNV-1a key hash (Bloom filters, buckets). Filters are stored on disk, so the hash must not change.
 */
const HASH_SEED = 0x811c9dc5;
const HASH_PRIME = 0x01000193;

function mixHash(hash: number): number {
  let h = hash;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** The hash of an encoded key, unsigned 32-bit; equal to KeyBuffer.hash of the same key. */
export function hashEncodedKey(bytes: Uint8Array, start: number, length: number): number {
  let hash = HASH_SEED;
  const end = start + length;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ (bytes[i] as number), HASH_PRIME);
  return mixHash(hash);
}

/**
 * Computes `hashEncodedKey` for a sequence of keys. It resumes after the prefix that a key shares with the previous
 * one.
 */
export class KeySequenceHasher {
  /** The element `i` is the state of the hash after `i` bytes of the current key. */
  #states: Int32Array = Int32Array.of(HASH_SEED);

  /** Makes bytes[start, start + length) the current key. Its first `shared` bytes must be those of the previous key. */
  next(bytes: Uint8Array, start: number, length: number, shared: number): void {
    if (this.#states.length <= length) {
      const grown = new Int32Array(2 * length);
      grown.set(this.#states);
      this.#states = grown;
    }
    const states = this.#states;
    let hash = states[shared] as number;
    for (let i = shared; i < length; i++) {
      states[i + 1] = hash = Math.imul(hash ^ (bytes[start + i] as number), HASH_PRIME);
    }
  }

  /** Returns the hash of the first `length` bytes of the current key. */
  hashOf(length: number): number {
    return mixHash(this.#states[length] as number);
  }
}

/**
 * A reusable buffer for one encoded key. It encodes and hashes in one pass without allocating. `bytes[0, length)` is
 * the encoded key, and is valid until the next call of `encode`.
 */
export class KeyBuffer {
  bytes: Uint8Array = new Uint8Array(256);
  length = 0;
  /**
   * Unsigned 32-bit hash of the encoded key. The memtable's filter and the row cache rely on it to match `bytes` in
   * every write.
   */
  hash = 0;
  /** A view of the array `#viewed`. `copyTo` creates a new view whenever `bytes` has been replaced. */
  #view: DataView | undefined = undefined;
  #viewed: Uint8Array | undefined = undefined;

  /**
   * Encodes a user key. A string is encoded as UTF-8.
   * @throws TypeError if the key is neither bytes nor a well-formed string; RangeError if it is longer than 65,535
   * bytes
   */
  encode(family: number, key: Uint8Array | string): void {
    if (typeof key === 'string') {
      this.#encodeString(family, key);
    } else if (isBytes(key)) {
      this.#encodeBytes(family, key);
    } else {
      if (isPrefixEnd(key)) throw typeError(`Cannot use key: ${END_IS_NO_KEY}`);
      throw typeError('Cannot use key: it is neither a string nor a Uint8Array');
    }
  }

  #encodeBytes(family: number, key: Uint8Array): void {
    this.encodePart(family, key, 0, key.length);
  }

  /** Encodes the user key source[start, start + length). @throws RangeError if it is too long */
  encodePart(family: number, source: Uint8Array, start: number, length: number): void {
    checkKeyLength(length);
    if (this.bytes.length < 2 * length + 2) this.#grow(2 * length + 2);
    const target = this.bytes;
    let hash = Math.imul(HASH_SEED ^ family, HASH_PRIME);
    target[0] = family;
    let at = 1;
    for (let i = start; i < start + length; i++) {
      let byte = source[i] as number;
      if (byte <= ESCAPE) {
        target[at++] = ESCAPE;
        hash = Math.imul(hash ^ ESCAPE, HASH_PRIME);
        byte += 1;
      }
      target[at++] = byte;
      hash = Math.imul(hash ^ byte, HASH_PRIME);
    }
    target[at++] = KEY_TERMINATOR;
    this.hash = mixHash(Math.imul(hash ^ KEY_TERMINATOR, HASH_PRIME));
    this.length = at;
  }

  /** ASCII without control bytes 0 and 1 is encoded in place; anything else goes through TextEncoder. */
  #encodeString(family: number, key: string): void {
    const length = key.length;
    if (length > KEY_BYTES_MAX) checkKeyLength(length);
    if (this.bytes.length < length + 2) this.#grow(length + 2);
    const target = this.bytes;
    let hash = Math.imul(HASH_SEED ^ family, HASH_PRIME);
    target[0] = family;
    for (let i = 0; i < length; i++) {
      const code = key.charCodeAt(i);
      if (code <= ESCAPE || code > 0x7f) {
        requireUtf8(key, 'key');
        this.#encodeBytes(family, utf8.encode(key));
        return;
      }
      target[i + 1] = code;
      hash = Math.imul(hash ^ code, HASH_PRIME);
    }
    checkKeyLength(length);
    target[length + 1] = KEY_TERMINATOR;
    this.hash = mixHash(Math.imul(hash ^ KEY_TERMINATOR, HASH_PRIME));
    this.length = length + 2;
  }

  /**
   * Encodes a user key prefix without terminator: `bytes[0, length)` sorts before every key with
   * that prefix, and prefixSuccessor() of it after all of them. An empty prefix covers the family.
   */
  encodePrefix(family: number, prefix: Uint8Array | string): void {
    if (typeof prefix === 'string') requireUtf8(prefix, 'key');
    const raw = typeof prefix === 'string' ? utf8.encode(prefix) : prefix;
    if (raw.length === 0) {
      this.bytes[0] = family;
      this.length = 1;
    } else {
      this.#encodeBytes(family, raw);
      this.length -= 1;
    }
    this.hash = 0;
  }

  /** Copies the encoded key to an offset of `target`. */
  copyTo(target: DataView, at: number): void {
    if (this.#viewed !== this.bytes) this.#view = viewOf((this.#viewed = this.bytes));
    copyThroughViews(this.#view as DataView, 0, target, at, this.length);
  }

  /** A private copy of the encoded key. */
  copy(): Uint8Array {
    return this.bytes.slice(0, this.length);
  }

  /** Returns an independent KeyBuffer with the same key. */
  clone(): KeyBuffer {
    const other = new KeyBuffer();
    other.bytes = this.bytes.slice(0, Math.max(this.length, 64));
    other.length = this.length;
    other.hash = this.hash;
    return other;
  }

  #grow(needed: number): void {
    this.bytes = new Uint8Array(Math.min(ENCODED_KEY_BYTES_MAX, Math.max(needed, 2 * this.bytes.length)));
  }
}

function checkKeyLength(length: number): void {
  if (length > KEY_BYTES_MAX) {
    throw rangeError(`Cannot use key: ${length} bytes exceed ${KEY_BYTES_MAX}`);
  }
}

const scratch = new KeyBuffer();

/** Encodes one key into a fresh array. For rare paths; hot ones keep a KeyBuffer. */
export function encodeKey(family: number, key: Uint8Array | string): Uint8Array {
  scratch.encode(family, key);
  return scratch.copy();
}

/** Like `encodeKey`, for a prefix. See `KeyBuffer.encodePrefix`. */
export function encodeKeyPrefix(family: number, prefix: Uint8Array | string): Uint8Array {
  scratch.encodePrefix(family, prefix);
  return scratch.copy();
}

/** Length in bytes of the user key inside an encoded key. Requires a valid encoded key. */
export function userKeyLength(bytes: Uint8Array, start: number, length: number): number {
  let count = 0;
  const end = start + length - 1;
  for (let i = start + 1; i < end; i++) {
    if (bytes[i] === ESCAPE) i++;
    count++;
  }
  return count;
}

/** Writes the user key of an encoded key to `target[at...]`; returns the offset after it. */
export function decodeUserKey(
  bytes: Uint8Array,
  start: number,
  length: number,
  target: Uint8Array,
  at: number,
): number {
  const end = start + length - 1;
  for (let i = start + 1; i < end; i++) {
    let byte = bytes[i] as number;
    if (byte === ESCAPE) byte = (bytes[++i] as number) - 1;
    target[at++] = byte;
  }
  return at;
}

/**
 * Fast path of `decodeUserKey` for keys without escapes. Returns false if it finds an escape, and `target` is then
 * incomplete.
 */
export function copyUserKey(bytes: Uint8Array, start: number, length: number, target: Uint8Array): boolean {
  const count = length - 2;
  for (let i = 0; i < count; i++) {
    const byte = bytes[start + 1 + i] as number;
    if (byte === ESCAPE) return false;
    target[i] = byte;
  }
  return true;
}

/** The user key of an encoded key, owned by the caller. */
export function userKeyOf(encoded: Uint8Array): Uint8Array {
  const key = new Uint8Array(userKeyLength(encoded, 0, encoded.length));
  decodeUserKey(encoded, 0, encoded.length, key, 0);
  return key;
}

/** True if the bytes are a well-formed encoded key. Decoders use this on untrusted input. */
export function isEncodedKey(bytes: Uint8Array, start: number, length: number): boolean {
  if (length < ENCODED_KEY_BYTES_MIN || length > ENCODED_KEY_BYTES_MAX) return false;
  const last = start + length - 1;
  if (bytes[last] !== KEY_TERMINATOR) return false;
  for (let i = start + 1; i < last; i++) {
    const byte = bytes[i] as number;
    if (byte === KEY_TERMINATOR) return false;
    if (byte === ESCAPE) {
      const next = bytes[++i];
      if (i >= last || (next !== 1 && next !== 2)) return false;
    }
  }
  return true;
}

/** The immediate successor of an encoded key: the exclusive upper bound of a range that ends with it. */
export function keySuccessor(encoded: Uint8Array): Uint8Array {
  const next = new Uint8Array(encoded.length + 1);
  next.set(encoded);
  return next;
}

/** The least byte string above every string with this prefix. Requires a byte below 0xFF (the family is). */
export function prefixSuccessor(prefix: Uint8Array): Uint8Array {
  let end = prefix.length;
  while (end > 0 && prefix[end - 1] === 0xff) end--;
  const next = prefix.slice(0, end);
  next[end - 1] = (next[end - 1] as number) + 1;
  return next;
}

/** True if `bound` is the end of a column family, which is the upper bound of an unbounded range. */
export function isFamilyEnd(bound: Uint8Array): boolean {
  return bound.length === 1 && Object.hasOwn(FAMILY_NAMES, (bound[0] as number) - 1);
}
