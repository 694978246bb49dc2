/**
 * Finds the key prefixes and the keys that take the most space. It makes one pass in key order, in which the rows of a
 * prefix are adjacent, so it keeps little more than the result in memory. It does not read values, because their
 * lengths are stored with the keys.
 *
 * Keys without a separator are grouped by the letters before their first digit ("row" for "row00042"), up to a limit of
 * groups.
 */

import type { Db } from '../../engine/db.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { ValueMemory } from '../../engine/iterators/value-memory.js';
import { SCAN_PAUSED } from '../../engine/read/async-steps.js';
import { type RowMaker, userKey } from '../../engine/read/row.js';
import type { Scan } from '../../engine/read/scan.js';
import type { RowRange } from '../../engine/requests.js';
import { rowBytesOf } from '../../engine/sst/size-samples.js';

export interface LargeKey {
  readonly key: Uint8Array;
  /** The size of the key's value. */
  readonly value_bytes: number;
}

export interface LargePrefix {
  /** The prefix, or undefined for the group of keys that have none. */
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
/** The number of rows between two calls of `onProgress`. */
const STEP_ROWS = 4096;

/** @throws CorruptionError, IoError */
export async function findLargest(
  db: Db,
  { columnFamily, prefix, gte, lt }: RowRange,
  { count, depth, onProgress }: LargestOptions,
): Promise<Largest> {
  const bounds = { columnFamily, prefix, gte, lt };
  const given = Object.entries(bounds).filter(([, value]) => value !== undefined);
  const scan = db.scan({ keysOnly: true, ...Object.fromEntries(given) });
  scan.decodeCopiesWith(largeKeyMaker, false);
  scan.pauseAtDeadEntries();
  const prefixes = new Top<LargePrefix>(count, ({ bytes }) => bytes);
  const keys = new Top<LargeKey>(count, ({ value_bytes }) => value_bytes);
  const words = new WordGroups();
  const total = newPrefix(undefined);
  let current: LargePrefix | undefined;
  try {
    for (let row = nextOf(scan); row !== undefined; row = nextOf(scan)) {
      if (row === 'paused') {
        await onProgress(total.rows);
        continue;
      }
      const { key, value_bytes: valueBytes } = row;
      const length = prefixLength(key, depth);
      if (length === 0) {
        add(words.of(key), key, valueBytes);
      } else {
        if (current === undefined || !beginsWith(key, length, current.prefix)) {
          if (current !== undefined) prefixes.offer(current);
          current = newPrefix(key.slice(0, length));
        }
        add(current, key, valueBytes);
      }
      add(total, key, valueBytes);
      keys.offer(row);
      if (total.rows % STEP_ROWS === 0) await onProgress(total.rows);
    }
  } finally {
    scan.close();
  }
  if (current !== undefined) prefixes.offer(current);
  for (const group of words.all()) prefixes.offer(group);
  const { rows, bytes } = total;
  return { rows, bytes, prefixes: prefixes.largestFirst(), keys: keys.largestFirst() };
}

/**
 * Returns the next row, or undefined at the end. It returns 'paused' among deleted and expired entries, which may be
 * gigabytes.
 */
function nextOf(scan: Scan): LargeKey | 'paused' | undefined {
  try {
    return scan.next() as LargeKey | undefined;
  } catch (error) {
    if (error === SCAN_PAUSED) return 'paused';
    throw error;
  }
}

function largeKeyMaker(): RowMaker<LargeKey> {
  const memory = new ValueMemory();
  return {
    rowOf: (cursor) => {
      const { kind, keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = cursor as EntryCursor;
      const rowBytes = rowBytesOf(keyLength, kind, valueBytes, valueStart, valueLength);
      return {
        key: userKey(keyBytes, keyStart, keyLength, memory),
        value_bytes: rowBytes - keyLength,
      };
    },
  };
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

  of(key: Uint8Array): LargePrefix {
    const length = key.findIndex(isDigit);
    if (length <= 0 || length > WORD_BYTES_MAX) return this.#others;
    const word = key.slice(0, length);
    const name = String.fromCharCode(...word);
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    if (this.#groups.size === WORDS_MAX) return this.#others;
    const group = newPrefix(word);
    this.#groups.set(name, group);
    return group;
  }

  all(): LargePrefix[] {
    return [...this.#groups.values(), this.#others].filter(({ rows }) => rows > 0);
  }
}

function beginsWith(key: Uint8Array, length: number, prefix: Uint8Array | undefined): boolean {
  if (prefix?.length !== length) return false;
  for (let at = length - 1; at >= 0; at--) if (key[at] !== prefix[at]) return false;
  return true;
}

function newPrefix(prefix: Uint8Array | undefined): LargePrefix {
  return { prefix, rows: 0, bytes: 0, largest_value_bytes: 0 };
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
