/**
 * The read set of a transaction. The commit is refused if any of these rows has changed since the transaction's
 * snapshot.
 *
 * A commit request has size limits, but a transaction may read any amount. A read set that outgrows the limits is
 * merged into ranges that cover it. A merged range can cause a false conflict with a write to a key that was not read,
 * but it never misses a conflict.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { compareStarts, FIRST_KEY, type UserRange } from '../../../base/key-range.js';
import {
  type KeyOrRange,
  type Unchanged,
  UNCHANGED_BYTES_MAX,
  UNCHANGED_MAX,
} from '../../../cluster/rpc/messages/kv.js';
import type { RowKey } from '../../../cluster/rpc/messages/txn.js';
import { keyAfter } from '../../../engine/key-range.js';
import { rowName } from './write-buffer.js';

/** A merge leaves at most this many ranges. A store compares each range with its locks, so they must be few. */
const MERGED_RANGES_MAX = 256;

interface Read {
  readonly family: number;
  readonly rows: KeyOrRange;
  /** The earliest expiry time of the rows that were read, or 0 if none of them expires. */
  readonly expiresAt: number;
}

interface ReadRange extends Read {
  readonly rows: UserRange;
}

export class ReadSet {
  /** The point reads, by family and key. */
  readonly #keys = new Map<string, Read>();
  #ranges: Read[] = [];
  #bytes = 0;

  /** The number of keys and ranges. */
  get size(): number {
    return this.#keys.size + this.#ranges.length;
  }

  /** The size of the keys, and of the bounds of the ranges. */
  get bytes(): number {
    return this.#bytes;
  }

  addKey(family: number, key: Uint8Array, expiresAt: number): void {
    const name = rowName(family, key);
    if (!this.#keys.has(name)) this.#bytes += key.length;
    this.#keys.set(name, { family, rows: { key }, expiresAt });
    this.#mergeIfLarge();
  }

  addRange(family: number, rows: UserRange, expiresAt = 0): void {
    this.#ranges.push({ family, rows, expiresAt });
    this.#bytes += bytesOf(rows);
    this.#mergeIfLarge();
  }

  /** Merging while the transaction reads bounds its memory. */
  #mergeIfLarge(): void {
    if (fits(this.size, this.#bytes)) return;
    this.#ranges = merged([...this.#keys.values(), ...this.#ranges]);
    this.#keys.clear();
    this.#bytes = totalBytes(this.#ranges);
  }

  /**
   * Returns the rows that the commit must validate: the reads and the written keys. `since` is the version of the
   * snapshot.
   */
  dependencies(written: readonly RowKey[], since: number): Unchanged[] {
    const keys = new Map(this.#keys);
    for (const { family, key } of written) {
      const name = rowName(family, key);
      if (!keys.has(name)) keys.set(name, { family, rows: { key }, expiresAt: 0 });
    }
    const all = [...keys.values(), ...this.#ranges];
    const reads = fits(all.length, totalBytes(all)) ? all : merged(all);
    return reads.map(({ family, rows, expiresAt }) => ({ family, rows, expiresAt, since }));
  }
}

const fits = (count: number, bytes: number): boolean => count <= UNCHANGED_MAX && bytes <= UNCHANGED_BYTES_MAX;

const bytesOf = (rows: KeyOrRange): number =>
  'key' in rows ? rows.key.length : (rows.start?.length ?? 0) + (rows.end?.length ?? 0);

const totalBytes = (reads: readonly Read[]): number => reads.reduce((sum, { rows }) => sum + bytesOf(rows), 0);

/**
 * Returns a few ranges that cover all reads and fill at most half of a request. The widest gaps between the reads stay
 * uncovered.
 */
function merged(reads: readonly Read[]): ReadRange[] {
  const sorted = reads.map(asRange).sort(byStart);
  const ranges = joined(sorted, (last, next) => !isApart(last, next));
  // The width of a gap is estimated from the keys on both sides: a shorter common prefix means a wider gap.
  const gaps = ranges
    .slice(1)
    .map((next, i) => ({ next, shared: sharedPrefix(ranges[i] as ReadRange, next) }))
    .sort((a, b) => a.shared - b.shared);
  for (let count = MERGED_RANGES_MAX; ; count /= 2) {
    const firsts = new Set(gaps.slice(0, count - 1).map(({ next }) => next));
    const result = joined(ranges, (_, next) => !firsts.has(next));
    if (count === 1 || 2 * totalBytes(result) <= UNCHANGED_BYTES_MAX) return result;
  }
}

function asRange({ family, rows, expiresAt }: Read): ReadRange {
  const range = 'key' in rows ? { start: rows.key, end: keyAfter(rows.key) } : rows;
  return { family, rows: range, expiresAt };
}

const byStart = (a: ReadRange, b: ReadRange): number =>
  a.family - b.family || compareStarts(a.rows.start, b.rows.start);

const isApart = ({ rows: { end } }: ReadRange, { rows: { start } }: ReadRange): boolean =>
  end !== undefined && compareArrays(end, start ?? FIRST_KEY) < 0;

/** Joins each of the sorted ranges to its predecessor if both are in the same family and `shallJoin` returns true. */
function joined(sorted: readonly ReadRange[], shallJoin: (last: ReadRange, next: ReadRange) => boolean): ReadRange[] {
  const result: ReadRange[] = [];
  for (const next of sorted) {
    const last = result.at(-1);
    if (last?.family !== next.family || !shallJoin(last, next)) result.push(next);
    else result[result.length - 1] = union(last, next);
  }
  return result;
}

function union(last: ReadRange, next: ReadRange): ReadRange {
  const [a, b] = [last.rows.end, next.rows.end];
  const end = a === undefined || b === undefined ? undefined : compareArrays(a, b) < 0 ? b : a;
  const expiresAt = Math.min(last.expiresAt || next.expiresAt, next.expiresAt || last.expiresAt);
  return { family: last.family, rows: { start: last.rows.start, end }, expiresAt };
}

/** The length of the common prefix of the end of one range and the start of the next. */
function sharedPrefix({ rows: { end = FIRST_KEY } }: ReadRange, next: ReadRange): number {
  const { start = FIRST_KEY } = next.rows;
  let length = 0;
  while (length < end.length && end[length] === start[length]) length++;
  return length;
}
