/**
 * Computes the index entries of a row. The value of every entry is the row's encoded key, and the key of an entry is an
 * ordered tuple:
 *
 *   [...fields]            a claim: the entry of a unique index whose fields are all present
 *   [...fields, row key]   any other entry
 *
 * A row has one entry in an index, or with `each` one for every distinct element. With `sparse`, an entry with a null
 * field is left out.
 */

import { equalBytes } from '../../../base/bytes/bytes.js';
import { DuplicateError, NokvError } from '../../../base/errors.js';
import { INDEX_ELEMENTS_BYTES_MAX, INDEX_ELEMENTS_MAX, INDEX_ENTRY_BYTES_MAX } from '../../../base/limits.js';
import { isError } from '../../../base/realms.js';
import { KeyWriter } from '../../encoding/key-writer.js';
import { appendBytes, appendElement, beginTuple, encodeOrdered } from '../../encoding/ordered.js';
import { type CollectionLayout, joined, type LiveIndex } from '../collection-keys.js';
import type { JoinedEntry } from '../host.js';
import { folded } from './case-folding.js';
import { fieldAt, INSIDE_ARRAY, isIndexable, UNREADABLE } from './row-fields.js';
import { keyDetail } from './row-layout.js';

export interface Entry {
  readonly index: LiveIndex;
  readonly key: Buffer;
  /**
   * Orders the entries of one row in one index. It is the key as a string if the index has `each`, and otherwise empty.
   */
  readonly order: string;
  /**
   * The key as a string (see `idOf`), or undefined unless the entry is a claim. Only claims are looked up in maps, to
   * find their claimant.
   */
  readonly claim: string | undefined;
}

/** The entries of a row, sorted by the rank of their index and then by `order`. */
export type Entries = readonly Entry[];

/** Why a row cannot be indexed: one of its entries is impossible, or those of an array exceed a limit together. */
type Fault = 'entry' | 'count' | 'size';

/** Holds the tuple that was encoded last. */
const TUPLE = new KeyWriter();

/**
 * Returns the values that the field at a position gives to entries. For `each`, a value that is no array counts as its
 * only element.
 */
function valuesAt(index: LiveIndex, at: number, value: unknown): readonly unknown[] {
  const field = fieldAt(value, index.paths[at] as string[]);
  return at === index.eachAt && Array.isArray(field) ? field : [field];
}

/** Appends the entries of a decoded row, or none if it returns a fault. `stored` is the stored key of the row. */
export function addEntries(entries: Entry[], index: LiveIndex, stored: Uint8Array, value: unknown): Fault | undefined {
  if (index.eachAt >= 0) return addElements(entries, index, stored, value);
  const kind = encodeEntry(index, value, null, stored, stored.length);
  if (kind === undefined) return 'entry';
  if (kind === 'omitted') return undefined;
  const key = joined(index.prefix, TUPLE.bytes, TUPLE.length);
  entries.push({
    index,
    key,
    order: '',
    claim: kind === 'claim' ? key.toString('latin1') : undefined,
  });
  return undefined;
}

function addElements(entries: Entry[], index: LiveIndex, stored: Uint8Array, value: unknown): Fault | undefined {
  const distinct = new Map<string, Entry>();
  let bytes = 0;
  for (const element of valuesAt(index, index.eachAt, value)) {
    const kind = encodeEntry(index, value, element, stored, stored.length);
    if (kind === undefined) return 'entry';
    if (kind === 'omitted') continue;
    const key = joined(index.prefix, TUPLE.bytes, TUPLE.length);
    const order = key.toString('latin1');
    if (distinct.has(order)) continue;
    distinct.set(order, { index, key, order, claim: kind === 'claim' ? order : undefined });
    bytes += TUPLE.length + stored.length - index.rowPrefixLength;
    if (distinct.size > INDEX_ELEMENTS_MAX) return 'count';
    if (bytes > INDEX_ELEMENTS_BYTES_MAX) return 'size';
  }
  for (const order of [...distinct.keys()].sort()) entries.push(distinct.get(order) as Entry);
  return undefined;
}

/** Returns the entries of a stored row. It has none in an index that would refuse it. */
export function entriesOf(
  keys: CollectionLayout,
  indexes: readonly LiveIndex[],
  stored: Uint8Array,
  bytes: Uint8Array,
): Entries {
  const entries: Entry[] = [];
  const value = indexes.length === 0 ? undefined : indexedValue(keys, bytes);
  for (const index of indexes) addEntries(entries, index, stored, value);
  return entries;
}

/**
 * True if the entries of a row include one with the key of `entry`. The search begins at `guess`, which ordinary
 * indexes never miss.
 */
export function includesEntry(entries: Entries, entry: Entry, guess: number): boolean {
  let low = 0;
  let high = entries.length - 1;
  for (let at = Math.min(guess, high); low <= high; at = (low + high) >> 1) {
    const other = entries[at] as Entry;
    const isSameIndex = other.index === entry.index;
    if (isSameIndex && other.order === entry.order) return isSameEntry(entry, other);
    if (isSameIndex ? other.order < entry.order : other.index.rank < entry.index.rank) low = at + 1;
    else high = at - 1;
  }
  return false;
}

function isSameEntry({ key, claim }: Entry, other: Entry): boolean {
  if (claim !== other.claim) return false;
  return claim !== undefined || (key.length === other.key.length && equalBytes(key, 0, other.key, 0, key.length));
}

/** True if a decoded row has this entry, which must have the prefix of the index. */
export function hasEntry(index: LiveIndex, value: unknown, entry: JoinedEntry): boolean {
  if (index.eachAt < 0) return yieldsEntry(index, value, null, entry);
  for (const element of valuesAt(index, index.eachAt, value)) {
    if (yieldsEntry(index, value, element, entry)) return true;
  }
  return false;
}

function yieldsEntry(index: LiveIndex, value: unknown, element: unknown, entry: JoinedEntry): boolean {
  const start = index.prefix.length;
  const kind = encodeEntry(index, value, element, entry.rowKey, entry.rowKeyLength);
  return (
    kind !== undefined &&
    kind !== 'omitted' &&
    entry.keyLength === start + TUPLE.length &&
    equalBytes(entry.key, start, TUPLE.bytes, 0, TUPLE.length)
  );
}

/**
 * True if the fields of a decoded row are identical to these. Only `hasEntry` compares dates, bytes, elements and
 * folded text.
 */
export function hasFields(index: LiveIndex, value: unknown, fields: readonly unknown[]): boolean {
  return index.paths.every((path, i) => fieldAt(value, path) === fields[i]);
}

/** Replaces the contents of `writer` by the stored key of the claim for these fields. @throws TypeError, RangeError */
export function writeClaim(writer: KeyWriter, { prefix }: LiveIndex, fields: readonly unknown[]): void {
  writer.endAt(0);
  writer.reserve(prefix.length).set(prefix);
  writer.endAt(prefix.length);
  beginTuple(writer);
  for (const field of fields) appendElement(writer, field);
}

/**
 * Leaves the tuple of a row's entry in TUPLE, and returns its kind. Returns undefined if the row cannot be indexed. The
 * stored key of the row is `key[0, keyLength)`. `element` takes the place of the field of `each`.
 */
function encodeEntry(
  index: LiveIndex,
  value: unknown,
  element: unknown,
  key: Uint8Array,
  keyLength: number,
): 'claim' | 'other' | 'omitted' | undefined {
  if (value === UNREADABLE) return undefined;
  const { paths, eachAt, foldedBits, unique } = index;
  let hasNull = false;
  TUPLE.endAt(0);
  beginTuple(TUPLE);
  try {
    for (let at = 0; at < paths.length; at++) {
      const field = at === eachAt ? (element ?? null) : fieldAt(value, paths[at] as string[]);
      if (!isIndexable(field)) return undefined;
      if (field === null) hasNull = true;
      appendElement(TUPLE, (foldedBits & (1 << at)) === 0 ? field : folded(field));
    }
    if (hasNull && index.sparse === true) return 'omitted';
    if (hasNull || !unique) appendBytes(TUPLE, key, index.rowPrefixLength, keyLength);
  } catch {
    return undefined;
  }
  if (TUPLE.length > INDEX_ENTRY_BYTES_MAX) return undefined;
  return unique && !hasNull ? 'claim' : 'other';
}

/**
 * Decodes a stored value for `addEntries`. It never throws, so a row which a raw write has spoilt can still be replaced
 * or deleted.
 */
export function indexedValue({ format }: CollectionLayout, bytes: Uint8Array): unknown {
  try {
    return format.valueFrom(bytes, undefined);
  } catch {
    return UNREADABLE;
  }
}

/** Returns the error that explains a fault of `addEntries`. `stored` is the stored key of the row. */
export function unindexable(
  keys: CollectionLayout,
  index: LiveIndex,
  stored: Uint8Array,
  value: unknown,
  fault: Fault,
): NokvError {
  const key = keys.shownKey(stored);
  const refusal = (
    code: 'NOKV_ENCODING' | 'NOKV_INVALID',
    at: number,
    reason: string,
    hint = 'Store a short string, a number, a boolean or null in that field, or index another field',
  ): NokvError => {
    const field = index.fields[at] as string;
    return new NokvError(code, `Cannot index the field "${field}" of key ${key}: ${reason}`, {
      details: { collection: keys.name, index: index.name, field, key: keyDetail(keys, stored) },
      hint,
    });
  };
  if (value === UNREADABLE) return refusal('NOKV_ENCODING', 0, `the value is not ${keys.encodings.valueEncoding}`);
  if (fault !== 'entry') {
    const excess =
      fault === 'count'
        ? `it has more than ${INDEX_ELEMENTS_MAX} distinct elements`
        : `its entries in the index "${index.name}" would exceed ${INDEX_ELEMENTS_BYTES_MAX} bytes together`;
    return refusal(
      'NOKV_INVALID',
      index.eachAt,
      excess,
      'Store fewer elements, or give each element a row in another collection',
    );
  }
  const sizes: number[] = [];
  for (const at of index.paths.keys()) {
    let size = 0;
    for (const field of valuesAt(index, at, value)) {
      if (!isIndexable(field)) return refusal('NOKV_ENCODING', at, ...whyNotIndexable(field, at === index.eachAt));
      try {
        size = Math.max(size, encodeOrdered(field ?? null).length);
      } catch (error) {
        if (error instanceof RangeError) size = Infinity;
        else return refusal('NOKV_ENCODING', at, isError(error) ? error.message : String(error));
      }
    }
    sizes.push(size);
  }
  const reason = `its entry in the index "${index.name}" would exceed ${INDEX_ENTRY_BYTES_MAX} bytes`;
  return refusal('NOKV_INVALID', sizes.indexOf(Math.max(...sizes)), reason);
}

function whyNotIndexable(field: unknown, isElement: boolean): [reason: string, hint?: string] {
  if (isElement) {
    const hint = 'Store a flat array of strings, numbers or booleans in a field of its own, and index that field';
    if (field === INSIDE_ARRAY) return ['its path leads into the elements of an array', hint];
    return [`it holds ${Array.isArray(field) ? 'a nested array' : 'an object'}`, hint];
  }
  if (Array.isArray(field)) return ['it holds an array', 'To index its elements, create an index with the option each'];
  return [`it holds ${field === INSIDE_ARRAY ? 'an array' : 'an object'}`];
}

/** Returns the error for a row whose claim belongs to another row. Both keys are stored keys. */
export function duplicate(
  keys: CollectionLayout,
  index: LiveIndex,
  stored: Uint8Array,
  storedClaimant: Uint8Array,
): NokvError {
  const [key, existingKey] = [keys.shownKey(stored), keys.shownKey(storedClaimant)];
  return new DuplicateError(
    `Cannot add key ${key} to the unique index "${index.name}": key ${existingKey} has the same ${index.fields.join(' and ')}`,
    {
      details: {
        collection: keys.name,
        index: index.name,
        key: keyDetail(keys, stored),
        existingKey: keyDetail(keys, storedClaimant),
      },
    },
  );
}
