/**
 * The read set of a serializable transaction: the keys that it read, whether or not they existed, and the ranges that
 * it scanned. A range covers what a scan or iterator actually visited, from its seek position to the last key that it
 * returned, or to its bound if it reached the end. The range includes keys that do not exist, so the commit detects
 * phantoms.
 *
 * The set is limited to READS_MAX keys and ranges, and to READ_BYTES_MAX of memory including object overhead. Ranges
 * are merged regularly, so that overlapping ones do not exhaust the limit.
 */

import { TransactionTooLargeError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { GIB } from '../../base/limits.js';
import { mergeSpans } from '../encoded-ranges.js';
import type { KeyBuffer } from '../key.js';
import { keyText } from './write-set.js';

/** The maximum number of keys and disjoint ranges that one transaction may read. */
const READS_MAX = 4 * 1024 * 1024;
/** The memory limit of a read set, which equals that of a write set. */
const READ_BYTES_MAX = GIB;
/** Heap overhead of a key: a string and a map entry. Measured with Node 20: 60 to 90 bytes. */
const POINT_BYTES = 96;
/** Heap overhead of a range: two arrays and an object. Measured: 470 bytes. */
const SPAN_BYTES = 480;

/** A range that was read. Its bounds may be replaced, but their bytes are never modified. */
export interface ReadSpan {
  lower: Uint8Array;
  upper: Uint8Array;
  /** True while a cursor is positioned in the range and may widen it. */
  isGrowing: boolean;
}

/** Ranges are joined when there are this many, and each time they have doubled since. */
const JOIN_AT_MIN = 1024;

export class ReadSet {
  readonly #readsMax: number;
  readonly #bytesMax: number;
  /** Maps each encoded key, as a latin-1 string, to its hash. */
  readonly #points = new Map<string, number>();
  #spans: ReadSpan[] = [];
  #pointBytes = 0;
  #spanBytes = 0;
  /** The number of ranges at which they are merged next. */
  #joinAt: number = JOIN_AT_MIN;

  /** Only tests override the limits. */
  constructor(readsMax = READS_MAX, bytesMax = READ_BYTES_MAX) {
    this.#readsMax = readsMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#points.size + this.#spans.length;
  }

  /** The estimated memory use, which is checked against the limit. */
  get bytes(): number {
    return this.#pointBytes + this.#spanBytes;
  }

  /** @throws TransactionTooLargeError */
  addPoint(key: KeyBuffer): void {
    const bytes = POINT_BYTES + key.length;
    this.#checkLimits(bytes);
    const before = this.#points.size;
    this.#points.set(keyText(key.bytes, 0, key.length), key.hash);
    if (this.#points.size > before) this.#pointBytes += bytes;
  }

  /** Adds a range that its cursor will go on widening. @throws TransactionTooLargeError */
  addSpan(span: ReadSpan): void {
    if (this.#spans.length >= this.#joinAt) this.#join();
    const bytes = sizeOf(span);
    this.#checkLimits(bytes);
    this.#spans.push(span);
    this.#spanBytes += bytes;
  }

  /** Accounts for the bounds of a growing range becoming longer by `bytes`. The limit is enforced at the next read. */
  lengthened(bytes: number): void {
    this.#spanBytes += bytes;
  }

  hasPoint(text: string): boolean {
    return this.#points.has(text);
  }

  points(): Iterable<[text: string, hash: number]> {
    return this.#points;
  }

  /** Sorted and disjoint. */
  spans(): EncodedRange[] {
    return mergeSpans(this.#spans);
  }

  clear(): void {
    this.#points.clear();
    this.#spans = [];
    this.#pointBytes = 0;
    this.#spanBytes = 0;
  }

  #join(): void {
    const growing = this.#spans.filter((span) => span.isGrowing);
    const settled = mergeSpans(this.#spans.filter((span) => !span.isGrowing));
    this.#spans = [...growing];
    for (const { lower, upper } of settled) this.#spans.push({ lower, upper, isGrowing: false });
    this.#spanBytes = this.#spans.reduce((sum, span) => sum + sizeOf(span), 0);
    this.#joinAt = Math.max(JOIN_AT_MIN, 2 * this.#spans.length);
  }

  #checkLimits(bytes: number): void {
    if (this.count < this.#readsMax && this.bytes + bytes <= this.#bytesMax) return;
    throw new TransactionTooLargeError({
      reads: this.count,
      readsMax: this.#readsMax,
      bytes: this.bytes + bytes,
      bytesMax: this.#bytesMax,
    });
  }
}

function sizeOf({ lower, upper }: EncodedRange): number {
  return SPAN_BYTES + lower.length + upper.length;
}
