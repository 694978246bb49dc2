/**
 * An order-independent digest of rows, which does not depend on how they are stored. It is the sum of a hash of each
 * row, so the digests of parts add up to the digest of the whole. It has 64 bits, in two halves that are hashed and
 * summed separately:
 *
 *   half of a row   xxh64(u64 version | u64 expiresAt | encoded key, seed = xxh64(value, seed = 1 or 2)), low 32 bits
 *                   each
 *
 * The encoded key (key.ts) includes the column family. Users compare digests across builds, so this definition must not
 * change.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { putU64, viewOf } from '../../base/bytes/codec.js';
import { xxh64Pair } from '../../base/bytes/xxh64.js';
import { userKeyLength } from '../key.js';

const HEAD_BYTES = 16;
const SEED_LOW = 1;
const SEED_HIGH = 2;
/** The two halves of the current row's hash. */
const HALVES = new Int32Array(2);

/** A digest and its counters as plain data. */
export interface RowTotals {
  /** Halves of the digest, unsigned 32 bits. */
  readonly low: number;
  readonly high: number;
  readonly rows: number;
  /** The total size of the user keys and values. */
  readonly bytes: number;
  /** The highest version of any row, or 0 if there are none. */
  readonly maxVersion: number;
}

export class RowDigest implements RowTotals {
  low = 0;
  high = 0;
  rows = 0;
  bytes = 0;
  maxVersion = 0;
  /** A scratch buffer for the version, expiry time and key of the current row. */
  #row: Uint8Array = new Uint8Array(256);
  #view: DataView;

  constructor() {
    this.#view = viewOf(this.#row);
  }

  /** Adds a row, given as an encoded key and a value. `expiresAt` is in wall-clock milliseconds, or NO_EXPIRY. */
  add(
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    version: number,
    expiresAt: number,
    value: Uint8Array,
    valueStart: number,
    valueLength: number,
  ): void {
    const length = HEAD_BYTES + keyLength;
    if (this.#row.length < length) {
      this.#row = new Uint8Array(2 * length);
      this.#view = viewOf(this.#row);
    }
    const row = this.#row;
    putU64(this.#view, 0, version);
    putU64(this.#view, 8, expiresAt);
    copyBytes(key, keyStart, row, HEAD_BYTES, keyLength);
    HALVES[0] = SEED_LOW;
    HALVES[1] = SEED_HIGH;
    xxh64Pair(value, valueStart, valueLength, HALVES);
    xxh64Pair(row, 0, length, HALVES);
    this.low = (this.low + HALVES[0]) >>> 0;
    this.high = (this.high + HALVES[1]) >>> 0;
    this.rows++;
    this.bytes += userKeyLength(key, keyStart, keyLength) + valueLength;
    if (version > this.maxVersion) this.maxVersion = version;
  }
}

export const NO_ROWS: RowTotals = { low: 0, high: 0, rows: 0, bytes: 0, maxVersion: 0 };

/** Adds the totals of two disjoint sets of rows. */
export function sumOf(a: RowTotals, b: RowTotals): RowTotals {
  return {
    low: (a.low + b.low) >>> 0,
    high: (a.high + b.high) >>> 0,
    rows: a.rows + b.rows,
    bytes: a.bytes + b.bytes,
    maxVersion: Math.max(a.maxVersion, b.maxVersion),
  };
}

/** 16 hexadecimal digits. */
export function digestText({ low, high }: RowTotals): string {
  return [high, low].map((half) => half.toString(16).padStart(8, '0')).join('');
}

export interface DigestPage {
  readonly totals: RowTotals;
  /** The start of the next page, or undefined after the last one. */
  readonly next: Uint8Array | undefined;
}

/** Adds up the pages of a range that begins at `start`. `read` returns the page that begins at the given key. */
export async function sumOfPages(
  start: Uint8Array | undefined,
  read: (start: Uint8Array | undefined) => Promise<DigestPage>,
): Promise<RowTotals> {
  let sum = NO_ROWS;
  for (let from = start; ;) {
    const { totals, next } = await read(from);
    sum = sumOf(sum, totals);
    if (next === undefined) return sum;
    from = next;
  }
}
