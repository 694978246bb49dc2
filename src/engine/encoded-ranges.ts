/**
 * Half-open ranges of encoded keys, and sets of them, such as the ranges that a transaction has read or that a
 * compaction covers. A merged set is sorted and disjoint, so one binary search finds whether it contains a key.
 *
 * Bounds are not copied, so callers must not modify them.
 */

import { compareArrays, compareBytes } from '../base/bytes/bytes.js';
import type { EncodedRange } from '../base/key-range.js';
import { lowerBound } from '../base/lower-bound.js';

/** The same keys as sorted, disjoint, non-empty spans; neighbours that touch are joined. */
export function mergeSpans(spans: readonly EncodedRange[]): EncodedRange[] {
  return joinRanges(spans.filter((span) => compareArrays(span.lower, span.upper) < 0));
}

/** Like `mergeSpans`, but keeps empty ranges. A range that needs no change is returned as the same object. */
export function joinRanges(ranges: readonly EncodedRange[]): EncodedRange[] {
  const sorted = [...ranges].sort((a, b) => compareArrays(a.lower, b.lower));
  const merged: EncodedRange[] = [];
  for (const span of sorted) {
    const last = merged.at(-1);
    if (last === undefined || compareArrays(last.upper, span.lower) < 0) {
      merged.push(span);
    } else if (compareArrays(last.upper, span.upper) < 0) {
      merged[merged.length - 1] = { lower: last.lower, upper: span.upper };
    }
  }
  return merged;
}

/** Records a change to a merged set for undoing it: the span at index `at` replaced the spans in `removed`. */
export interface SpanChange {
  readonly at: number;
  readonly removed: readonly EncodedRange[];
}

/** Adds the keys of a span that is not empty to a merged set. */
export function addSpan(spans: EncodedRange[], span: EncodedRange): SpanChange {
  let at = firstBehind(spans, span.lower);
  let end = firstAt(spans, span.upper);
  const [before, behind] = [spans[at - 1], spans[end]];
  if (before !== undefined && compareArrays(before.upper, span.lower) === 0) at--;
  if (behind !== undefined && compareArrays(behind.lower, span.upper) === 0) end++;
  const removed = spans.slice(at, end);
  spans.splice(at, end - at, hullOf([span, ...removed]));
  return { at, removed };
}

/** Undoes the last change. It may modify `spans` in place or return a new array. */
export function withoutChange(spans: EncodedRange[], { at, removed }: SpanChange): EncodedRange[] {
  // Do not spread many spans into arguments, which could overflow the stack.
  if (removed.length > 1) return spans.slice(0, at).concat(removed, spans.slice(at + 1));
  spans.splice(at, 1, ...removed);
  return spans;
}

/** Returns the index of the first span of a sorted, disjoint list that ends after the key. */
export function firstBehind(spans: readonly EncodedRange[], key: Uint8Array): number {
  return lowerBound(spans, ({ upper }) => compareArrays(upper, key) <= 0);
}

/** Returns the index of the first span of a sorted, disjoint list that begins at or after the key. */
export function firstAt(spans: readonly EncodedRange[], key: Uint8Array): number {
  return lowerBound(spans, ({ lower }) => compareArrays(lower, key) < 0);
}

/** The span of a merged set that holds the key, or undefined. */
export function spanOf(
  spans: readonly EncodedRange[],
  bytes: Uint8Array,
  start: number,
  length: number,
): EncodedRange | undefined {
  let low = 0;
  let high = spans.length; // the answer is the last span of [low, high) with lower <= key
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { lower } = spans[middle] as EncodedRange;
    if (compareBytes(lower, 0, lower.length, bytes, start, length) <= 0) low = middle + 1;
    else high = middle;
  }
  const span = spans[low - 1];
  if (span === undefined) return undefined;
  const { upper } = span;
  return compareBytes(upper, 0, upper.length, bytes, start, length) > 0 ? span : undefined;
}

/** True if any span of a merged set overlaps `other`, which must not be empty. */
export function meetsSpans(spans: readonly EncodedRange[], other: EncodedRange): boolean {
  const span = spans[firstBehind(spans, other.lower)];
  return span !== undefined && compareArrays(span.lower, other.upper) < 0;
}

/** True if two ranges have a key in common. */
export function rangesMeet(a: EncodedRange, b: EncodedRange): boolean {
  return compareArrays(a.lower, b.upper) < 0 && compareArrays(b.lower, a.upper) < 0;
}

/** What is left of a range outside of others, which are sorted and disjoint. */
export function outsideOf(range: EncodedRange, others: readonly EncodedRange[]): EncodedRange[] {
  const pieces: EncodedRange[] = [];
  let { lower } = range;
  for (const other of others) {
    if (compareArrays(other.upper, lower) <= 0) continue;
    if (compareArrays(other.lower, range.upper) >= 0) break;
    if (compareArrays(other.lower, lower) > 0) pieces.push({ lower, upper: other.lower });
    lower = other.upper;
  }
  if (compareArrays(lower, range.upper) < 0) pieces.push({ lower, upper: range.upper });
  return pieces;
}

/** Returns the smallest range that contains all the given ranges. Requires at least one. */
export function hullOf(ranges: readonly EncodedRange[]): EncodedRange {
  let { lower, upper } = ranges[0] as EncodedRange;
  for (const range of ranges) {
    if (compareArrays(range.lower, lower) < 0) lower = range.lower;
    if (compareArrays(range.upper, upper) > 0) upper = range.upper;
  }
  return { lower, upper };
}
