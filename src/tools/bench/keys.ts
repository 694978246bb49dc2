/**
 * Record numbers and their keys. A record is a number from 0; its key is "user" and 19 digits: the
 * absolute value of YCSB's FNV-1a-64 hash of the number (insert order hashed) or the number itself
 * (ordered). All keys of a run are made before anything is timed, in the form the engine likes best.
 * 64-bit arithmetic is done on two u32 halves.
 */

import { assert } from '../../base/assert.js';
import { repeat, type Sliced } from './slices.js';

export type InsertOrder = 'hashed' | 'ordered';

/** "user" and 19 digits. */
export const KEY_BYTES = 23;

/** Keys of a run, records and inserts: an array and a buffer of Node hold no more of them. */
export const KEYS_MAX = 100_000_000;

const U32 = 4_294_967_296;
const PRIME_LOW = 0x1b3; // the prime is 2^40 + 0x1b3
const MILLION = 1_000_000;

/**
 * YCSB's fnvhash64: FNV-1a over the eight octets of `record`, low octet first, absolute value.
 * Written as `upper * 10^6 + lower`, which has exactly 19 digits of room: both are safe integers.
 */
export class RecordHash {
  /** Value divided by 10^6, below 9.3 * 10^12. */
  upper = 0;
  /** Value modulo 10^6. */
  lower = 0;

  /** Requires 0 <= record < 2^53. */
  set(record: number): void {
    let low = 0x84222325;
    let high = 0xcbf29ce4;
    let restLow = record % U32;
    let restHigh = Math.floor(record / U32);
    for (let i = 0; i < 8; i++) {
      low = (low ^ (restLow & 0xff)) >>> 0;
      restLow = ((restLow >>> 8) | (restHigh << 24)) >>> 0;
      restHigh >>>= 8;
      const product = low * PRIME_LOW;
      const carry = Math.floor(product / U32);
      high = (high * PRIME_LOW + carry + ((low << 8) >>> 0)) % U32;
      low = product % U32;
    }
    if (high >= U32 / 2) {
      high = ~high >>> 0;
      low = -low >>> 0;
      if (low === 0) high = (high + 1) >>> 0;
    }
    this.#split(high, low);
  }

  /** The hash modulo `bound`. Requires 0 < bound <= 2^32. */
  modulo(bound: number): number {
    return ((this.upper % bound) * MILLION + this.lower) % bound;
  }

  /** 2^32 = 4294 * 10^6 + 967296. */
  #split(high: number, low: number): void {
    const tail = high * 967_296 + low;
    this.lower = tail % MILLION;
    this.upper = high * 4294 + Math.floor(tail / MILLION);
  }
}

const PRIME = 0x100_0000_01b3n;
/** The inverse of the prime, modulo 2^64. */
const PRIME_INVERSE = 0xce96_5057_aff6_957bn;
const OFFSET_BASIS = 0xcbf2_9ce4_8422_2325n;
const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);

/** Finds the record of a key. It reverses the last six steps of the hash, and looks up the first two. */
export class RecordFinder {
  /**
   * The state of the hash after each value of the two low octets, by the bits that the third octet leaves unchanged.
   */
  readonly #states = new Map<bigint, { readonly low: number; readonly state: bigint }>();

  constructor() {
    for (let low = 0; low < 1 << 16; low++) {
      const state = u64((((OFFSET_BASIS ^ BigInt(low & 0xff)) * PRIME) ^ BigInt(low >> 8)) * PRIME);
      this.#states.set(state >> 8n, { low, state });
    }
  }

  /** Returns the record that has this key in either insert order, or undefined if no run writes the key. */
  recordOf(key: string): number | undefined {
    if (!/^user\d{19}$/.test(key)) return undefined;
    const number = BigInt(key.slice('user'.length));
    if (number < KEYS_MAX) return Number(number);
    // The key has the absolute value of the hash.
    return this.#recordOfHash(number) ?? this.#recordOfHash(u64(-number));
  }

  #recordOfHash(hash: bigint): number | undefined {
    // The four high octets of a record are 0, so only multiplications follow the fourth octet.
    let mixed = hash;
    for (let step = 0; step < 5; step++) mixed = u64(mixed * PRIME_INVERSE);
    for (let fourth = 0; fourth * 2 ** 24 < KEYS_MAX; fourth++) {
      const withThird = u64((mixed ^ BigInt(fourth)) * PRIME_INVERSE);
      const found = this.#states.get(withThird >> 8n);
      if (found !== undefined) return fourth * 2 ** 24 + Number(withThird ^ found.state) * 2 ** 16 + found.low;
    }
    return undefined;
  }
}

/** Keys of the records 0 ... count-1. */
export function* makeKeys(count: number, order: InsertOrder): Sliced<string[]> {
  const keys = new Array<string>(count);
  const bytes = Buffer.alloc(KEY_BYTES, 'user');
  const hash = new RecordHash();
  yield* repeat(count, (record) => {
    if (order === 'ordered') {
      writeDigits(bytes, 4, 19, record);
    } else {
      hash.set(record);
      writeDigits(bytes, 4, 13, hash.upper);
      writeDigits(bytes, 17, 6, hash.lower);
    }
    // One flat string; a key built by concatenation would be a rope to flatten later.
    keys[record] = bytes.toString('latin1');
  });
  return keys;
}

function writeDigits(target: Uint8Array, start: number, width: number, value: number): void {
  let rest = value;
  for (let at = start + width - 1; at >= start; at--) {
    const next = Math.floor(rest / 10);
    target[at] = 48 + (rest - next * 10);
    rest = next;
  }
  assert(rest === 0, 'bench keys: number wider than its field');
}
