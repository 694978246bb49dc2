/**
 * Computes the index entries of a row. The value of every entry is the row's encoded key, and the key of an entry is an ordered tuple:
 *
 *   [...fields]            a claim: the entry of a unique index whose fields are all present
 *   [...fields, row key]   any other entry
 */
import { isDate, isMap, isSet } from 'node:util/types';
import { equalBytes } from '../base/bytes/bytes.js';
import { DuplicateError, NokvError } from '../base/errors.js';
import { INDEX_ENTRY_BYTES_MAX } from '../base/limits.js';
import { isBytes, isError } from '../base/realms.js';
import { KeyWriter } from '../encoding/key-writer.js';
import { appendBytes, appendElement, beginTuple, encodeOrdered } from '../encoding/ordered.js';
import { type CollectionLayout, joined, type LiveIndex } from './collection-keys.js';
import type { JoinedEntry } from './host.js';
import { keyDetail } from './index-errors.js';

export interface Entry {
  readonly key: Buffer;
  /** The key as a string (see `idOf`), or undefined unless the entry is a claim. Only claims are looked up in maps, to find their owner. */
  readonly claim: string | undefined;
}

/** The entries of a row, in the order of the indexes. */
export type Entries = readonly (Entry | undefined)[];

/** Stands for the value of a row that cannot be decoded. Such a row has no entries. */
const UNREADABLE = Symbol('unreadable');

/** Holds the tuple that was encoded last. */
const TUPLE = new KeyWriter();

/**
 * Returns the field at a path. A missing field counts as null. If the path leads into the elements of a list or a map, the result is that
 * container, which cannot be indexed. A null would hide the row from lookups, and exempt it from uniqueness.
 */
function fieldAt(value: unknown, path: readonly string[]): unknown {
  let field = value;
  for (const part of path) {
    if (typeof field !== 'object' || field === null) return null;
    if (!Object.hasOwn(field, part)) return hasElements(field, part) ? field : null;
    field = (field as Record<string, unknown>)[part];
  }
  return field ?? null;
}

/** A position after the end of an array is an ordinary missing field. */
const hasElements = (field: object, part: string): boolean =>
  Array.isArray(field) ? !/^\d+$/.test(part) : isMap(field) || isSet(field);

export const isIndexable = (field: unknown): boolean =>
  typeof field !== 'object' || field === null || isDate(field) || isBytes(field);

/** Returns the entry of a decoded row, or undefined if the row cannot be indexed. `stored` is the stored key of the row. */
export function entryOf(index: LiveIndex, stored: Uint8Array, value: unknown): Entry | undefined {
  const kind = encodeEntry(index, value, stored, stored.length);
  if (kind === undefined) return undefined;
  const key = joined(index.prefix, TUPLE.bytes, TUPLE.length);
  return { key, claim: kind === 'claim' ? key.toString('latin1') : undefined };
}

/** True if two entries of one index have the same key. */
export function isSameEntry({ key, claim }: Entry, other: Entry | undefined): boolean {
  if (other === undefined || claim !== other.claim) return false;
  return (
    claim !== undefined ||
    (key.length === other.key.length && equalBytes(key, 0, other.key, 0, key.length))
  );
}

/** True if a decoded row has this entry, which must have the prefix of the index. */
export function hasEntry(index: LiveIndex, value: unknown, entry: JoinedEntry): boolean {
  const start = index.prefix.length;
  return (
    encodeEntry(index, value, entry.rowKey, entry.rowKeyLength) !== undefined &&
    entry.keyLength === start + TUPLE.length &&
    equalBytes(entry.key, start, TUPLE.bytes, 0, TUPLE.length)
  );
}

/** True if the fields of a decoded row are identical to these. It is false for dates and bytes, which only `hasEntry` compares. */
export function hasFields(index: LiveIndex, value: unknown, fields: readonly unknown[]): boolean {
  return index.paths.every((path, i) => fieldAt(value, path) === fields[i]);
}

/** Replaces the contents of `writer` by the stored key of the claim for these fields. @throws TypeError, RangeError */
export function writeClaim(
  writer: KeyWriter,
  { prefix }: LiveIndex,
  fields: readonly unknown[],
): void {
  writer.endAt(0);
  writer.reserve(prefix.length).set(prefix);
  writer.endAt(prefix.length);
  beginTuple(writer);
  for (const field of fields) appendElement(writer, field);
}

/**
 * Leaves the tuple of a row's entry in TUPLE, and returns its kind. Returns undefined if the row cannot be indexed. The stored key of the
 * row is `key[0, keyLength)`.
 */
function encodeEntry(
  index: LiveIndex,
  value: unknown,
  key: Uint8Array,
  keyLength: number,
): 'claim' | 'other' | undefined {
  if (value === UNREADABLE) return undefined;
  let isClaim = index.unique;
  TUPLE.endAt(0);
  beginTuple(TUPLE);
  try {
    for (const path of index.paths) {
      const field = fieldAt(value, path);
      if (!isIndexable(field)) return undefined;
      if (field === null) isClaim = false;
      appendElement(TUPLE, field);
    }
    if (!isClaim) appendBytes(TUPLE, key, index.rowPrefixLength, keyLength);
  } catch {
    return undefined;
  }
  if (TUPLE.length > INDEX_ENTRY_BYTES_MAX) return undefined;
  return isClaim ? 'claim' : 'other';
}

/** Decodes a stored value for `entryOf`. It never throws, so that a row which a raw write has spoilt can still be replaced or deleted. */
export function indexedValue({ format }: CollectionLayout, bytes: Uint8Array): unknown {
  try {
    return format.valueFrom(bytes, undefined);
  } catch {
    return UNREADABLE;
  }
}

/** Returns the error that explains why `entryOf` has returned undefined. `stored` is the stored key of the row. */
export function unindexable(
  keys: CollectionLayout,
  index: LiveIndex,
  stored: Uint8Array,
  value: unknown,
): NokvError {
  const key = keys.shownKey(stored);
  const refusal = (
    code: 'NOKV_ENCODING' | 'NOKV_INVALID',
    at: number,
    reason: string,
  ): NokvError => {
    const field = index.fields[at] as string;
    return new NokvError(code, `Cannot index the field "${field}" of key ${key}: ${reason}`, {
      details: { collection: keys.name, index: index.name, field, key: keyDetail(keys, stored) },
      hint: 'Store a short string, a number, a boolean or null in that field, or index another field',
    });
  };
  if (value === UNREADABLE)
    return refusal('NOKV_ENCODING', 0, `the value is not ${keys.encodings.valueEncoding}`);
  const sizes: number[] = [];
  for (const [at, path] of index.paths.entries()) {
    const field = fieldAt(value, path);
    if (!isIndexable(field))
      return refusal(
        'NOKV_ENCODING',
        at,
        `it holds ${Array.isArray(field) ? 'an array' : 'an object'}`,
      );
    try {
      sizes.push(encodeOrdered(field).length);
    } catch (error) {
      if (error instanceof RangeError) sizes.push(Infinity);
      else return refusal('NOKV_ENCODING', at, isError(error) ? error.message : String(error));
    }
  }
  const reason = `its entry in the index "${index.name}" would exceed ${INDEX_ENTRY_BYTES_MAX} bytes`;
  return refusal('NOKV_INVALID', sizes.indexOf(Math.max(...sizes)), reason);
}

/** Returns the error for a row whose claim belongs to another row. Both keys are stored keys. */
export function duplicate(
  keys: CollectionLayout,
  index: LiveIndex,
  stored: Uint8Array,
  storedOwner: Uint8Array,
): NokvError {
  const [key, existingKey] = [keys.shownKey(stored), keys.shownKey(storedOwner)];
  return new DuplicateError(
    `Cannot add key ${key} to the unique index "${index.name}": key ${existingKey} has the same ${index.fields.join(' and ')}`,
    {
      details: {
        collection: keys.name,
        index: index.name,
        key: keyDetail(keys, stored),
        existingKey: keyDetail(keys, storedOwner),
      },
    },
  );
}
