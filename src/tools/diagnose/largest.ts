/**
 * Finds the key prefixes and the keys that take the most space. It makes one pass in key order, in which the rows of a
 * prefix are adjacent, so it keeps little more than the result in memory. It does not read values, because their
 * lengths are stored with the keys.
 *
 * Keys without a separator are grouped by the letters before their first digit ("row" for "row00042"), up to a limit of
 * groups. The name of a collection counts as the first segment of its keys.
 *
 * A cluster measures its ranges on several stores. Only the first and the last group of a range, and the groups without
 * a separator, can have rows elsewhere, so the parts keep those and combine to the exact result.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { compareStarts } from '../../base/key-range.js';
import type { Db } from '../../engine/db.js';
import type { RowRange } from '../../engine/requests.js';
import { type RowSize, visitRowSizes } from '../row-store/row-sizes.js';
import { type CollectionPlace, placeOfKey } from './collection-names.js';

export interface LargeKey extends RowSize, CollectionPlace {}

export interface LargePrefix extends CollectionPlace {
  /** The stored prefix, or undefined for the group of keys that have none. */
  readonly prefix: Uint8Array | undefined;
  rows: number;
  /** The total size of the keys and values. */
  bytes: number;
  largest_value_bytes: number;
}

export interface Largest {
  readonly rows: number;
  readonly bytes: number;
  /** Both lists are sorted by size, largest first. */
  readonly prefixes: readonly LargePrefix[];
  readonly keys: readonly LargeKey[];
}

/** The result for some ranges. Its `prefixes` are the largest of the groups that lie wholly within these ranges. */
export interface LargestPart extends Largest {
  /** The groups that may have further rows in other ranges. */
  readonly unfinished: readonly LargePrefix[];
}

export interface LargestOptions {
  /** The number of prefixes, and of keys, to report. */
  readonly count: number;
  /** The number of key segments that form a prefix. */
  readonly depth: number;
  /** Awaited periodically. If it throws, the pass ends. */
  readonly onProgress: (rows: number) => Promise<void>;
}

/** The limit on the groups of keys without a separator. */
const WORDS_MAX = 1000;
const WORD_BYTES_MAX = 100;

/** @throws CorruptionError, IoError */
export async function findLargest(db: Db, range: RowRange, options: LargestOptions): Promise<Largest> {
  return combineParts([await measureRanges(db, [range], options)], options.count);
}

/** `ranges` are disjoint. @throws CorruptionError, IoError */
export async function measureRanges(
  db: Db,
  ranges: readonly RowRange[],
  { count, depth, onProgress }: LargestOptions,
): Promise<LargestPart> {
  const tally = new Tally(count, depth);
  for (const range of ranges) {
    await visitRowSizes(
      db,
      range,
      (row) => tally.add(row),
      () => onProgress(tally.rows),
    );
    tally.endRange();
  }
  return tally.part();
}

/** Combines the results for disjoint ranges. */
export function combineParts(parts: readonly LargestPart[], count: number): Largest {
  const joined = new Map<string | undefined, LargePrefix>();
  for (const group of parts.flatMap(({ unfinished }) => unfinished)) {
    const name = group.prefix && Buffer.from(group.prefix).toString('latin1');
    const sum = joined.getOrInsert(name, { ...group, rows: 0, bytes: 0 });
    sum.rows += group.rows;
    sum.bytes += group.bytes;
    sum.largest_value_bytes = Math.max(sum.largest_value_bytes, group.largest_value_bytes);
  }
  const prefixes = [...parts.flatMap((part) => part.prefixes), ...joined.values()]
    .sort((a, b) => b.bytes - a.bytes || compareStarts(a.prefix, b.prefix))
    .slice(0, count);
  const keys = parts
    .flatMap((part) => part.keys)
    .sort((a, b) => b.value_bytes - a.value_bytes || compareArrays(a.key, b.key))
    .slice(0, count)
    .map((one) => ({ ...one, ...placeOfKey(one.key)[0] }));
  const sumOf = (field: 'rows' | 'bytes'): number => parts.reduce((sum, part) => sum + part[field], 0);
  return { rows: sumOf('rows'), bytes: sumOf('bytes'), prefixes, keys };
}

/** Adds up rows that arrive in key order within each range. */
class Tally {
  readonly #depth: number;
  readonly #prefixes: Top<LargePrefix>;
  readonly #keys: Top<LargeKey>;
  readonly #words = new WordGroups();
  readonly #total = newPrefix(undefined);
  /** The first and the last group of each range. */
  readonly #edges: LargePrefix[] = [];
  #current: LargePrefix | undefined;

  constructor(count: number, depth: number) {
    this.#depth = depth;
    this.#prefixes = new Top(count, ({ bytes }) => bytes);
    this.#keys = new Top(count, ({ value_bytes }) => value_bytes);
  }

  get rows(): number {
    return this.#total.rows;
  }

  add(row: LargeKey): void {
    const { key, value_bytes: valueBytes } = row;
    add(this.#groupOf(key), key, valueBytes);
    add(this.#total, key, valueBytes);
    this.#keys.offer(row);
  }

  #groupOf(key: Uint8Array): LargePrefix {
    const last = this.#current;
    if (last?.prefix !== undefined && beginsWith(key, last.prefix)) return last;
    const [place, offset] = placeOfKey(key);
    const length = groupLength(key, place, offset, this.#depth);
    if (length === 0) return this.#words.of(key, offset === 0 ? key.findIndex(isDigit) : offset, place);
    this.#current = newPrefix(key.slice(0, length), place);
    if (last === undefined) this.#edges.push(this.#current);
    else if (last !== this.#edges.at(-1)) this.#prefixes.offer(last);
    return this.#current;
  }

  endRange(): void {
    if (this.#current !== undefined && this.#current !== this.#edges.at(-1)) this.#edges.push(this.#current);
    this.#current = undefined;
  }

  part(): LargestPart {
    const { rows, bytes } = this.#total;
    const unfinished = [...this.#edges, ...this.#words.all()];
    return { rows, bytes, prefixes: this.#prefixes.largestFirst(), keys: this.#keys.largestFirst(), unfinished };
  }
}

/**
 * Returns the length of the prefix of a key's group, or 0 if the key has too few segments. `offset` is where the key
 * within its collection begins. All indexes of a collection form one group, because their stored names are numbers.
 */
function groupLength(key: Uint8Array, { part }: CollectionPlace, offset: number, depth: number): number {
  if (offset === 0) return prefixLength(key, depth);
  if (part === 'indexes') return key.subarray(0, offset - 1).findLastIndex((byte) => !isDigit(byte)) + 1;
  if (depth === 1 || part !== undefined) return offset;
  const length = prefixLength(key.subarray(offset), depth - 1);
  return length === 0 ? 0 : offset + length;
}

/**
 * Returns the length of the first `depth` segments of a key including the separator after them, or 0 if the key has
 * fewer. A segment consists of letters and digits. Leading separators belong to the first segment.
 */
function prefixLength(key: Uint8Array, depth: number): number {
  let parts = 0;
  for (let at = 1; at < key.length; at++) {
    if (isWordByte(key[at] as number) || !isWordByte(key[at - 1] as number)) continue;
    parts++;
    if (parts === depth) return at + 1;
  }
  return 0;
}

/** True for ASCII letters and digits, and for all non-ASCII bytes. */
function isWordByte(byte: number): boolean {
  const letter = byte | 0x20;
  return (letter >= 0x61 && letter <= 0x7a) || isDigit(byte) || byte >= 0x80;
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

class WordGroups {
  readonly #groups = new Map<string, LargePrefix>();
  readonly #others = newPrefix(undefined);

  /** Returns the group of the first `length` bytes of the key, which are a word or the prefix of a collection. */
  of(key: Uint8Array, length: number, place: CollectionPlace): LargePrefix {
    if (length <= 0 || (length > WORD_BYTES_MAX && place.collection === undefined)) return this.#others;
    const word = key.slice(0, length);
    const name = String.fromCharCode(...word);
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    if (this.#groups.size === WORDS_MAX) return this.#others;
    const group = newPrefix(word, place);
    this.#groups.set(name, group);
    return group;
  }

  all(): LargePrefix[] {
    return [...this.#groups.values(), this.#others].filter(({ rows }) => rows > 0);
  }
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = prefix.length - 1; at >= 0; at--) if (key[at] !== prefix[at]) return false;
  return true;
}

function newPrefix(prefix: Uint8Array | undefined, place: CollectionPlace = {}): LargePrefix {
  return { prefix, ...place, rows: 0, bytes: 0, largest_value_bytes: 0 };
}

function add(sum: LargePrefix, key: Uint8Array, valueBytes: number): void {
  sum.rows++;
  sum.bytes += key.length + valueBytes;
  sum.largest_value_bytes = Math.max(sum.largest_value_bytes, valueBytes);
}

/** Keeps the `count` largest items. Of two items with equal size, the earlier one wins. */
class Top<T> {
  readonly #count: number;
  readonly #sizeOf: (item: T) => number;
  /** The items, largest first. They are few, so insertion sort is enough. */
  readonly #items: T[] = [];

  constructor(count: number, sizeOf: (item: T) => number) {
    this.#count = count;
    this.#sizeOf = sizeOf;
  }

  offer(item: T): void {
    const items = this.#items;
    const size = this.#sizeOf(item);
    const last = items.at(-1);
    const isFull = items.length === this.#count;
    if (isFull && (last === undefined || this.#sizeOf(last) >= size)) return;
    if (isFull) items.pop();
    let at = items.length;
    while (at > 0 && this.#sizeOf(items[at - 1] as T) < size) at--;
    items.splice(at, 0, item);
  }

  largestFirst(): readonly T[] {
    return this.#items;
  }
}
