/**
 * Writes skewed data from a seed, and keeps a model of it: large values beside small rows, with overwrites, deletes and
 * expiry.
 */

import { KIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { prefixOfRows } from '../../../src/tools/decoded-rows/collections.js';

interface Rows {
  batch(writes: readonly Write[]): Promise<unknown>;
}

export interface Target extends Rows {
  collection(name: string): Rows;
}

type Write = { type: 'put'; key: string; value: Uint8Array; expiresAt?: number } | { type: 'del'; key: string };

/** One version of a row. A delete is a version without a value. */
export interface Version {
  /** The collection, or an empty string for a row outside of collections. */
  readonly place: string;
  /** The stored key, with one character for each byte. */
  readonly key: string;
  /** The bytes of the key and the value. */
  readonly bytes: number;
  readonly valueBytes: number;
  readonly isGone: boolean;
}

/** In key order. A batch writes `rows` rows of a group, whose values have between `bytes` and twice as many bytes. */
const GROUPS = [
  { place: '', prefix: 'doc/', rows: 8, bytes: 700 },
  { place: '', prefix: 'file/', rows: 1, bytes: 128 * KIB },
  { place: '', prefix: 'user/', rows: 150, bytes: 20 },
  { place: '', prefix: 'video/', rows: 1, bytes: 32 * KIB },
  { place: 'photos', prefix: '', rows: 2, bytes: 6 * KIB },
  { place: 'tags', prefix: '', rows: 60, bytes: 10 },
];
/**
 * Rows expire this long after their write. The model counts them as gone at once, so a test must wait for
 * `lastExpiryMs`.
 */
const LIFE_MS = 300;

export const sumOf = (versions: readonly Version[]): number => versions.reduce((sum, { bytes }) => sum + bytes, 0);

export class SkewedData {
  /** All versions, oldest first. */
  readonly versions: Version[] = [];
  lastExpiryMs = 0;
  readonly #random: Prng;
  readonly #keys = new Map(GROUPS.map((group) => [group, [] as string[]]));

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  get live(): Version[] {
    const newest = new Map(this.versions.map((version) => [version.key, version]));
    return [...newest.values()].filter(({ isGone }) => !isGone);
  }

  /**
   * Writes to each group in turn. A quarter of the writes overwrite or delete a row, and an eighth of the puts expire.
   */
  async write(target: Target, batches: number): Promise<void> {
    const random = this.#random;
    for (let batch = 0; batch < batches; batch++) {
      for (const [{ place, prefix, rows, bytes }, keys] of this.#keys) {
        const writes = new Map<string, Write>();
        for (let row = 0; row < rows; row++) {
          const old = random.chance(1, 4) ? keys[random.below(keys.length + 1)] : undefined;
          const key = old ?? prefix + String(random.u32()).padStart(10, '0').split('').reverse().join('');
          if (old === undefined) keys.push(key);
          const isDelete = old !== undefined && random.chance(1, 2);
          writes.set(key, isDelete ? { type: 'del', key } : this.#put(key, bytes));
        }
        await this.apply(target, place, [...writes.values()]);
      }
    }
  }

  async apply(target: Target, place: string, writes: readonly Write[]): Promise<void> {
    await (place === '' ? target : target.collection(place)).batch(writes);
    const path = place === '' ? [] : prefixOfRows({ collection: [place] });
    for (const write of writes) {
      const key = Buffer.from(path).toString('latin1') + write.key;
      const valueBytes = write.type === 'put' ? write.value.length : 0;
      const isGone = write.type === 'del' || write.expiresAt !== undefined;
      this.versions.push({ place, key, bytes: key.length + valueBytes, valueBytes, isGone });
    }
  }

  /** The value is random, so that its size on disk is known. */
  #put(key: string, bytes: number): Write {
    const value = new Uint8Array(bytes + this.#random.below(bytes));
    this.#random.fill(value);
    if (!this.#random.chance(1, 8)) return { type: 'put', key, value };
    this.lastExpiryMs = Date.now() + LIFE_MS;
    return { type: 'put', key, value, expiresAt: this.lastExpiryMs };
  }
}
