/**
 * Remembers the keys of an import's source, to find one that occurs twice. A key takes a 64-bit fingerprint in an
 * open-addressing table, whatever its length. A collision can only cause a refusal, and its chance is below 1 in 50,000
 * for a full table. Once the table is full, only a key above all earlier ones is known to be new, so a sorted source
 * such as an export may have any size.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { xxh64Pair } from '../../base/bytes/xxh64.js';

/** This many keys fill three quarters of a table of 256 MiB. */
export const SEEN_KEYS_MAX = 25_000_000;
const FIRST_SLOTS = 1024;

export class SeenKeys {
  readonly #keysMax: number;
  readonly #pair = new Int32Array(2);
  /** Each slot has two words. The second is 0 only in a free slot. */
  #table = new Int32Array(2 * FIRST_SLOTS);
  #count = 0;
  #highest: Uint8Array | undefined;

  constructor(keysMax = SEEN_KEYS_MAX) {
    this.#keysMax = keysMax;
  }

  /** Adds a key, which must not change afterwards. Returns 'unknown' if the table is too full to tell. */
  add(key: Uint8Array): 'new' | 'repeated' | 'unknown' {
    const isHighest = this.#highest === undefined || compareArrays(key, this.#highest) > 0;
    if (isHighest) this.#highest = key;
    const at = this.#find(key);
    if (!isHighest && this.#table[at + 1] !== 0) return 'repeated';
    if (this.#count >= this.#keysMax) return isHighest ? 'new' : 'unknown';
    this.#table[at] = this.#pair[0] as number;
    this.#table[at + 1] = this.#pair[1] as number;
    if (++this.#count > (this.#table.length / 2) * 0.75) this.#grow();
    return 'new';
  }

  has(key: Uint8Array): boolean {
    return this.#table[this.#find(key) + 1] !== 0;
  }

  /** Leaves the key's fingerprint in `#pair`, and returns its place in the table. */
  #find(key: Uint8Array): number {
    const pair = this.#pair;
    pair[0] = 1;
    pair[1] = 2;
    xxh64Pair(key, 0, key.length, pair);
    pair[1] ||= 1;
    return placeOf(this.#table, pair[0], pair[1]);
  }

  #grow(): void {
    const old = this.#table;
    const table = (this.#table = new Int32Array(2 * old.length));
    for (let from = 0; from < old.length; from += 2) {
      const first = old[from] as number;
      const second = old[from + 1] as number;
      if (second === 0) continue;
      const at = placeOf(table, first, second);
      table[at] = first;
      table[at + 1] = second;
    }
  }
}

/** Returns the offset of the slot that has the fingerprint, or of the free slot that would take it. */
function placeOf(table: Int32Array, first: number, second: number): number {
  const mask = table.length - 1;
  let at = (first << 1) & mask;
  while (table[at + 1] !== 0 && (table[at] !== first || table[at + 1] !== second)) at = (at + 2) & mask;
  return at;
}
