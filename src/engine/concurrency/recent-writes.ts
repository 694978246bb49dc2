/**
 * The table of recent writes: the keys written since the oldest open transaction began, each with its latest sequence
 * number. Commits are validated against it; oracle.ts explains how, and why that is exact.
 *
 * It stores whole keys instead of fingerprints, so it has no false positives and can answer range queries. The table is
 * a list of segments, oldest first. A segment stores its keys contiguously, one row per key, with an open-addressing
 * hash table from key to row. Rewriting a key of the last segment only updates its sequence number. A segment also
 * lists the range deletes of its time, and indexes them on the first key lookup (`NewestRanges`). Segments grow from
 * 256 to 16,384 rows (fewer with a small memory limit). A segment is dropped as a whole once every open transaction
 * began after its last write.
 *
 * Above `bytesMax`, the oldest segment is dropped even if a transaction may need it. `floor` then becomes its highest
 * sequence number, and a transaction that began before that can no longer be validated.
 *
 * Invariant: the table contains every write whose sequence number is above `floor`, above the number at which tracking
 * began, and above the last `forget`. That holds whether the write's group is visible, is waiting for a sync, or is
 * later undone.
 */

import { compareArrays, copyBytes, equalBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { KIB, MIB } from '../../base/limits.js';
import { firstAt, firstBehind, meetsSpans, spanOf } from '../encoded-ranges.js';
import {
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  KIND_RANGE_DELETE,
} from '../entry.js';

const SEGMENT_ROWS_MIN = 256;
const SEGMENT_ROWS_MAX = 16 * KIB;
/** A segment with this many bytes of keys is full. */
const SEGMENT_KEY_BYTES = MIB;
/** The bytes per row: 8 for seq, 4 each for start, length and hash, and 8 for two hash table slots. */
const ROW_BYTES = 28;
/** Room for keys that a segment starts with, per row. */
const KEY_BYTES_GUESS = 32;
/** Heap overhead of a range delete and its pieces. Measured: 530 to 590 bytes. */
const RANGE_OVERHEAD_BYTES = 560;

/** A write that conflicts with a transaction. */
export interface RecentWrite {
  /** Encoded key, or the encoded start of a range delete; owned by the receiver. */
  readonly key: Uint8Array;
  readonly seq: number;
}

/** A write of every key in [lower, upper). */
export interface RangeWrite extends EncodedRange {
  readonly seq: number;
}

/** A part of a range. */
interface Piece extends EncodedRange {
  readonly range: RangeWrite;
}

class Segment {
  readonly rows: number;
  count = 0;
  /** Highest sequence number in here. */
  maxSeq = 0;
  readonly ranges: RangeWrite[] = [];
  #rangeBytes = 0;
  /** An index of the first `#newest.count` entries of `ranges`, which `rangeOf` extends lazily. */
  readonly #newest = new NewestRanges();
  readonly seqs: Float64Array;
  readonly starts: Uint32Array;
  readonly lengths: Uint32Array;
  readonly hashes: Uint32Array;
  bytes: Uint8Array;
  #used = 0;
  /** The hash table. A slot holds row + 1, or 0 if it is free. Its size is twice the number of rows, a power of two. */
  readonly #table: Uint32Array;

  constructor(rows: number) {
    this.rows = rows;
    this.seqs = new Float64Array(rows);
    this.starts = new Uint32Array(rows);
    this.lengths = new Uint32Array(rows);
    this.hashes = new Uint32Array(rows);
    this.bytes = new Uint8Array(KEY_BYTES_GUESS * rows);
    this.#table = new Uint32Array(2 * rows);
  }

  get memoryBytes(): number {
    return this.rows * ROW_BYTES + this.bytes.length + this.#rangeBytes;
  }

  get isFull(): boolean {
    return this.count === this.rows || this.#used >= SEGMENT_KEY_BYTES || this.#rangeBytes >= SEGMENT_KEY_BYTES;
  }

  /** The row of a key, or -1. */
  find(bytes: Uint8Array, start: number, length: number, hash: number): number {
    const row = this.#table[this.#slotOf(bytes, start, length, hash)] as number;
    return row - 1;
  }

  /** Requires that it is not full. */
  add(bytes: Uint8Array, start: number, length: number, hash: number, seq: number): void {
    this.maxSeq = seq;
    const slot = this.#slotOf(bytes, start, length, hash);
    const known = this.#table[slot] as number;
    if (known !== 0) {
      this.seqs[known - 1] = seq;
      return;
    }
    const row = this.count++;
    this.#table[slot] = row + 1;
    if (this.#used + length > this.bytes.length) this.#grow(length);
    copyBytes(bytes, start, this.bytes, this.#used, length);
    this.seqs[row] = seq;
    this.starts[row] = this.#used;
    this.lengths[row] = length;
    this.hashes[row] = hash;
    this.#used += length;
  }

  addRange(range: RangeWrite): void {
    this.maxSeq = range.seq;
    this.ranges.push(range);
    this.#rangeBytes += range.lower.length + range.upper.length + RANGE_OVERHEAD_BYTES;
  }

  /** The newest range delete that holds the key, or undefined. */
  rangeOf(bytes: Uint8Array): RangeWrite | undefined {
    const newest = this.#newest;
    for (let i = newest.count; i < this.ranges.length; i++) newest.add(this.ranges[i] as RangeWrite);
    return newest.find(bytes);
  }

  keyAt(row: number): Uint8Array {
    const start = this.starts[row] as number;
    return this.bytes.slice(start, start + (this.lengths[row] as number));
  }

  /** Empties the segment but keeps its memory. The cost is proportional to the rows in use. */
  clear(): void {
    const mask = this.#table.length - 1;
    for (let row = 0; row < this.count; row++) {
      // With linear probing, the key may be in any slot from its home slot up to the next free one.
      let slot = (this.hashes[row] as number) & mask;
      while (this.#table[slot] !== 0) {
        this.#table[slot] = 0;
        slot = (slot + 1) & mask;
      }
    }
    this.count = 0;
    this.maxSeq = 0;
    this.ranges.length = 0;
    this.#rangeBytes = 0;
    this.#newest.clear();
    this.#used = 0;
  }

  /** The slot that the key has, or would take. */
  #slotOf(bytes: Uint8Array, start: number, length: number, hash: number): number {
    const table = this.#table;
    const mask = table.length - 1;
    let slot = hash & mask;
    for (;;) {
      const row = (table[slot] as number) - 1;
      if (row < 0) return slot;
      if (
        this.hashes[row] === hash &&
        this.lengths[row] === length &&
        equalBytes(this.bytes, this.starts[row] as number, bytes, start, length)
      ) {
        return slot;
      }
      slot = (slot + 1) & mask;
    }
  }

  #grow(length: number): void {
    const larger = new Uint8Array(Math.max(2 * this.bytes.length, this.#used + length));
    copyBytes(this.bytes, 0, larger, 0, this.#used);
    this.bytes = larger;
  }
}

export class RecentWrites {
  /** Writes up to this sequence number have been evicted, although an open transaction may need them. */
  floor = 0;
  readonly #bytesMax: number;
  /** The rows of the largest segment, which takes at most an eighth of the memory limit. */
  readonly #rowsMax: number;
  /** Oldest first; the last one takes the writes. Never empty. */
  #segments: Segment[] = [new Segment(SEGMENT_ROWS_MIN)];
  /** The memory of all segments except the last. */
  #sealedBytes = 0;

  /** `bytesMax`: memory above which the oldest part is dropped. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#rowsMax = rowsMaxOf(bytesMax);
  }

  /** Records the entry at offset `at` of a memtable's arena. Its sequence number must be above all recorded ones. */
  note(view: DataView, data: Uint8Array, at: number, hash: number): void {
    const keyStart = entryKeyStart(view, at);
    const keyLength = entryKeyLength(view, at);
    const seq = entrySeq(view, at);
    const segment = this.#roomy();
    if (entryKind(view, at) !== KIND_RANGE_DELETE) {
      segment.add(data, keyStart, keyLength, hash, seq);
      return;
    }
    const upperStart = entryValueStart(view, at);
    segment.addRange({
      lower: data.slice(keyStart, keyStart + keyLength),
      upper: data.slice(upperStart, upperStart + entryValueLength(view, at)),
      seq,
    });
  }

  /** Records a write of every key in [lower, upper). The bounds are not copied. */
  noteRange(lower: Uint8Array, upper: Uint8Array, seq: number): void {
    this.#roomy().addRange({ lower, upper, seq });
  }

  /** The newest write of a key above `sinceSeq`, point or range, or undefined. */
  findKey(bytes: Uint8Array, hash: number, sinceSeq: number): RecentWrite | undefined {
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i] as Segment;
      if (segment.maxSeq <= sinceSeq) break;
      const range = segment.rangeOf(bytes);
      const row = segment.find(bytes, 0, bytes.length, hash);
      const seq = row < 0 ? 0 : (segment.seqs[row] as number);
      if (range !== undefined && range.seq > Math.max(seq, sinceSeq)) return { key: range.lower, seq: range.seq };
      if (seq > sinceSeq) return { key: bytes, seq };
      if (row >= 0) return undefined;
    }
    return undefined;
  }

  /** A write above `sinceSeq` of any key in the spans (a merged set), or undefined. Looks at every write since. */
  findInSpans(spans: readonly EncodedRange[], sinceSeq: number): RecentWrite | undefined {
    if (spans.length === 0) return undefined;
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i] as Segment;
      if (segment.maxSeq <= sinceSeq) break;
      for (const range of segment.ranges) {
        if (range.seq > sinceSeq && meetsSpans(spans, range)) return { key: range.lower, seq: range.seq };
      }
      const { seqs, starts, lengths, bytes } = segment;
      for (let row = 0; row < segment.count; row++) {
        const seq = seqs[row] as number;
        if (seq <= sinceSeq) continue;
        if (spanOf(spans, bytes, starts[row] as number, lengths[row] as number) !== undefined) {
          return { key: segment.keyAt(row), seq };
        }
      }
    }
    return undefined;
  }

  /** Drops the segments that hold only writes up to `seq`, which no open transaction needs. */
  forget(seq: number): void {
    let dropped = 0;
    while (dropped < this.#segments.length - 1) {
      const segment = this.#segments[dropped] as Segment;
      if (segment.maxSeq > seq) break;
      this.#sealedBytes -= segment.memoryBytes;
      dropped++;
    }
    if (dropped > 0) this.#segments.splice(0, dropped);
  }

  /** Forgets everything. Called when no transaction needs validation any more. */
  clear(): void {
    const first = this.#segments[0] as Segment;
    const isSmall = first.rows === SEGMENT_ROWS_MIN && this.#segments.length === 1;
    if (isSmall) first.clear();
    else this.#segments = [new Segment(SEGMENT_ROWS_MIN)];
    this.#sealedBytes = 0;
    this.floor = 0;
  }

  inspect(): { rows: number; bytes: number; floor: number } {
    const last = this.#segments.at(-1) as Segment;
    return {
      rows: this.#segments.reduce((sum, one) => sum + one.count + one.ranges.length, 0),
      bytes: this.#sealedBytes + last.memoryBytes,
      floor: this.floor,
    };
  }

  /**
   * Returns the last segment. If that is full, appends a new one and evicts old ones to stay within the memory limit.
   */
  #roomy(): Segment {
    const last = this.#segments.at(-1) as Segment;
    if (!last.isFull) return last;
    this.#sealedBytes += last.memoryBytes;
    const next = new Segment(Math.min(this.#rowsMax, 2 * last.rows));
    this.#segments.push(next);
    while (this.#sealedBytes + next.memoryBytes > this.#bytesMax && this.#segments.length > 1) {
      const dropped = this.#segments.shift() as Segment;
      this.#sealedBytes -= dropped.memoryBytes;
      this.floor = Math.max(this.floor, dropped.maxSeq);
    }
    return next;
  }
}

/** Returns the rows of the largest segment. This is a power of two, as the hash table requires. */
function rowsMaxOf(bytesMax: number): number {
  let rows = SEGMENT_ROWS_MIN;
  while (rows < SEGMENT_ROWS_MAX && 16 * rows * (ROW_BYTES + KEY_BYTES_GUESS) <= bytesMax) rows *= 2;
  return rows;
}

/**
 * Finds the newest of many range writes that contains a key. It keeps a sorted list of disjoint pieces, each labelled
 * with the newest range that covers it. Ranges are added in sequence order, so a new range replaces all pieces inside
 * it and trims those that it overlaps. There are thus fewer than twice as many pieces as ranges, and a lookup is one
 * binary search.
 *
 * Ranges and bounds are not copied, so callers must not modify them.
 */
export class NewestRanges {
  /** The number of ranges added. */
  count = 0;
  #pieces: Piece[] = [];

  /** Adds a non-empty range. Its sequence number must not be lower than that of any earlier range. */
  add(range: RangeWrite): void {
    this.count++;
    const { lower, upper } = range;
    const from = firstBehind(this.#pieces, lower);
    const to = firstAt(this.#pieces, upper);
    const [first, last] = [this.#pieces[from], this.#pieces[to - 1]];
    const pieces: Piece[] = [{ lower, upper, range }];
    // `first` and `last` may be the same piece, in which case both of its ends remain.
    if (first !== undefined && from < to && compareArrays(first.lower, lower) < 0) {
      pieces.unshift({ lower: first.lower, upper: lower, range: first.range });
    }
    if (last !== undefined && from < to && compareArrays(last.upper, upper) > 0) {
      pieces.push({ lower: upper, upper: last.upper, range: last.range });
    }
    this.#pieces.splice(from, to - from, ...pieces);
  }

  /** The newest range that holds the key, or undefined. */
  find(key: Uint8Array): RangeWrite | undefined {
    return (spanOf(this.#pieces, key, 0, key.length) as Piece | undefined)?.range;
  }

  clear(): void {
    this.count = 0;
    this.#pieces = [];
  }
}
