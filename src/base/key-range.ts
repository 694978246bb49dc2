/**
 * Half-open key ranges. The functions here take ranges of user keys; engine/encoded-ranges.ts has those for encoded
 * keys.
 *
 * No function copies a bound. A bound in a result is the same array as in the argument, so callers may compare bounds
 * by identity.
 */

import { compareArrays, detach, EMPTY_BYTES } from './bytes/bytes.js';

/** The user keys from `start` up to but excluding `end`. An undefined bound is open. */
export interface UserRange {
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

/** A range of user keys in one column family. */
export interface RowRange extends UserRange {
  readonly family: number;
}

/** The encoded keys (engine/key.ts) from `lower` up to but excluding `upper`. Such a range may span column families. */
export interface EncodedRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
}

/** The empty key, which sorts before all others. It stands for an open start where a key is needed. */
export const FIRST_KEY = EMPTY_BYTES;

/**
 * Returns the least key above `key`, which is `key` with a zero byte appended. It may exceed the length limit of keys.
 */
export function successorOf(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

const isLess = (a: Uint8Array, b: Uint8Array): boolean => compareArrays(a, b) < 0;

/** Compares two start keys. An undefined start equals FIRST_KEY. */
export function compareStarts(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  return compareArrays(a ?? FIRST_KEY, b ?? FIRST_KEY);
}

/** Orders ranges by their start keys. */
export const byStart = (a: UserRange, b: UserRange): number => compareStarts(a.start, b.start);

/** True if the range cannot contain any key. */
export function isEmptyRange({ start = FIRST_KEY, end }: UserRange): boolean {
  return end !== undefined && !isLess(start, end);
}

export function isSameRange(a: UserRange, b: UserRange): boolean {
  if (byStart(a, b) !== 0) return false;
  return a.end && b.end ? compareArrays(a.end, b.end) === 0 : a.end === b.end;
}

export function containsKey({ start, end }: UserRange, key: Uint8Array): boolean {
  if (start !== undefined && isLess(key, start)) return false;
  return end === undefined || isLess(key, end);
}

export function containsRange(outer: UserRange, inner: UserRange): boolean {
  const { start, end } = intersectRanges(inner, outer);
  return start === inner.start && end === inner.end;
}

export function containsRead(region: UserRange, read: UserRange | { readonly keys: readonly Uint8Array[] }): boolean {
  return 'keys' in read ? read.keys.every((key) => containsKey(region, key)) : containsRange(region, read);
}

/** True if each range starts before the other one ends. Ranges that are not empty then have a key in common. */
export function overlaps(a: UserRange, b: UserRange): boolean {
  return startsBeforeEnd(a, b) && startsBeforeEnd(b, a);
}

const startsBeforeEnd = ({ start }: UserRange, { end }: UserRange): boolean =>
  start === undefined || end === undefined || isLess(start, end);

/**
 * Returns the part of `range` within `limit`, which may be empty. Where two bounds are equal, the result has the one of
 * `range`.
 */
export function intersectRanges(range: UserRange, limit: UserRange | undefined): UserRange {
  const { start, end } = range;
  if (limit === undefined) return { start, end };
  const isBefore = limit.start !== undefined && (start === undefined || isLess(start, limit.start));
  const isBehind = limit.end !== undefined && (end === undefined || isLess(limit.end, end));
  return { start: isBefore ? limit.start : start, end: isBehind ? limit.end : end };
}

/**
 * Returns the parts of the key space that none of the ranges covers, in key order. The ranges may overlap, and come in
 * any order.
 */
export function gapsBetween(ranges: readonly UserRange[]): UserRange[] {
  const finder = new GapFinder();
  for (const range of [...ranges].sort(byStart)) finder.visit(range);
  return finder.gaps;
}

/** The incremental form of `gapsBetween`, for a caller that visits its ranges in slices. */
export class GapFinder {
  readonly #gaps: UserRange[] = [];
  /** The keys after all visited ranges. Undefined once a range without an end has been visited. */
  #rest: UserRange | undefined = { start: undefined, end: undefined };

  /** Call this for each range, in the order of the start keys. */
  visit({ start, end }: UserRange): void {
    if (this.#rest === undefined) return;
    const from = this.#rest.start;
    if (compareStarts(from, start) < 0) this.#gaps.push({ start: from, end: start });
    if (end === undefined) this.#rest = undefined;
    else if (compareStarts(from, end) < 0) this.#rest = { start: end, end: undefined };
  }

  get gaps(): UserRange[] {
    return this.#rest === undefined ? [...this.#gaps] : [...this.#gaps, this.#rest];
  }
}

/** Describes a range for a message, such as "from the first key to before m". */
export function describeRange(range: UserRange, show: (key: Uint8Array) => string): string {
  const from = range.start === undefined ? 'the first key' : show(range.start);
  return `from ${from} to ${range.end === undefined ? 'the last key' : `before ${show(range.end)}`}`;
}

/** Returns the smallest key greater than all keys with this prefix, or undefined if there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  const end = detach(prefix, 0, length);
  end[length - 1] = (end[length - 1] as number) + 1;
  return end;
}
