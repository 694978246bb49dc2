/**
 * Recognizes the stored keys that are foreign to the root of a database: those with the layout of a collection, in any
 * column family, and those with the layout of a lock, in the family `lock` (docs/internals/formats/collections.md).
 *
 * Such rows can appear at any time, and only within the *shared range* of their family. The root therefore deletes its
 * keys in that range one by one, and never with a range tombstone.
 */

import { isUtf8 } from 'node:buffer';
import { EMPTY_BYTES } from '../bytes/bytes.js';
import { prefixEnd, successorOf, type UserRange } from '../key-range.js';
import { COLLECTIONS_MARK, splitCollectionKey } from './collection-key.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE } from './family-bytes.js';
import { metadataKeyOf } from './metadata-key.js';

/** The keys from `start` up to but excluding `end`. */
export interface KeySpan extends UserRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** Tells a scan of the root which rows to skip. The cluster client allows the result `T` to be a promise. */
export interface ForeignRows<T = KeySpan | undefined> {
  /**
   * Returns undefined if the key belongs to the root. Otherwise it returns a span around the key, of which the part
   * from the key on, in the direction of the scan, has no key of the root.
   */
  spanFrom(key: Uint8Array, isReverse: boolean): T;
}

/** The range of all collections. A name is UTF-8, which has no byte from f5 on. */
export const COLLECTIONS_RANGE: KeySpan = { start: COLLECTIONS_MARK, end: Uint8Array.of(0xff, 0xff, 0xf5) };

/**
 * The prefix of the root's claims on keys with a foreign layout (library/handles/root/root-keys.ts). On disk, frozen.
 */
export const CLAIMS = metadataKeyOf(EMPTY_BYTES, 'root/');

const ALL_KEYS: UserRange = { start: undefined, end: undefined };
/** What follows the name in the rows of a lock (locks/lock-rows.ts). */
const LOCK_NAME_END = 0xff;
const LOCK_ROW = /^(?:h|l|q[0-9a-f]{38})$/;

/** Returns the range in which foreign keys can lie, or undefined for a hidden column family. */
export function sharedRangeOf(family: number): UserRange | undefined {
  if (family === FAMILY_LOCK) return ALL_KEYS;
  return family === FAMILY_DEFAULT || family === FAMILY_WRITE ? COLLECTIONS_RANGE : undefined;
}

/** Returns the rows of the collection in which a key lies, or undefined if the key lacks that layout. */
export function collectionSpanOf(key: Uint8Array): KeySpan | undefined {
  const own = splitCollectionKey(key)?.key;
  if (own === undefined) return undefined;
  const start = new Uint8Array(key.subarray(0, key.length - own.length));
  return { start, end: prefixEnd(start) as Uint8Array };
}

/** Like `collectionSpanOf`. For the row of a lock, it returns the span of that single key. */
export function foreignSpanOf(family: number, key: Uint8Array): KeySpan | undefined {
  if (family !== FAMILY_LOCK || !isLockRow(key)) return collectionSpanOf(key);
  return { start: new Uint8Array(key), end: successorOf(key) };
}

function isLockRow(key: Uint8Array): boolean {
  const end = key.indexOf(LOCK_NAME_END);
  return (
    end > 0 && LOCK_ROW.test(Buffer.from(key.subarray(end + 1)).toString('latin1')) && isUtf8(key.subarray(0, end))
  );
}
