/**
 * Estimates the total size of all keys in bounded memory, by threshold sampling. A key of at least `unit` bytes is
 * always in the sample. A smaller key is in it with the probability size / unit, decided by its id, and then stands for
 * `unit` bytes.
 *
 * An update therefore needs only the new size of a key, never the old one. The unit is one byte while all keys fit, so
 * the sum is exact up to ENTRIES_MAX keys. Beyond that it is unbiased, with a standard error of about 0.5 %, however
 * unequal the sizes are.
 */

import { NO_EXPIRY, watchName } from '../backend.js';
import { fractionOf } from '../rows/key-id.js';
import { databaseOf, hasDatabase } from '../rows/row-keys.js';

const ENTRIES_MAX = 65_536;
/** Longer names are not kept, which bounds the memory. */
const NAME_BYTES_MAX = 256;
/** The unit is too coarse if the sizes of interest have fewer units than this. */
const UNITS_MIN = 8192;
const SALT = 0;

export interface SampledKey {
  readonly db: number;
  bytes: number;
  expiresAt: number;
  /**
   * The row key, as `watchName` gives it. It is set only for a key that stands for itself alone. Evicting any other key
   * because it is in the sample would lower the estimate without lowering the size.
   */
  name: string | undefined;
}

export class SizeSample {
  /** The estimated size of all keys. */
  bytes = 0;
  /** The number of sampled keys that have an expiry. */
  expiring = 0;
  /** The sampled keys by id. */
  readonly keys = new Map<number, SampledKey>();
  readonly #entriesMax: number;
  #unit = 1;
  /** No sampled key expires before this wall time. */
  #nextExpiryMs = Infinity;

  constructor(entriesMax = ENTRIES_MAX) {
    this.#entriesMax = entriesMax;
  }

  /** Records the current size of a key. The row key is not retained. */
  set(id: number, row: Uint8Array, bytes: number, expiresAt: number): void {
    if (!this.#isSampled(id, bytes)) {
      this.delete(id);
      return;
    }
    let key = this.keys.get(id);
    if (key === undefined) {
      key = { db: databaseOf(row), bytes, expiresAt, name: undefined };
      this.keys.set(id, key);
    } else {
      this.#count(key, -1);
    }
    key.bytes = bytes;
    key.expiresAt = expiresAt;
    const isNamed = bytes >= this.#unit && row.length <= NAME_BYTES_MAX;
    key.name = isNamed ? (key.name ?? watchName(row)) : undefined;
    this.#count(key, 1);
    if (expiresAt !== NO_EXPIRY) this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAt);
    while (this.keys.size > this.#entriesMax) this.#coarsen();
  }

  delete(id: number): void {
    const key = this.keys.get(id);
    if (key === undefined) return;
    this.keys.delete(id);
    this.#count(key, -1);
  }

  /** Removes the keys of the databases in a bit set. */
  deleteDatabases(databases: number): void {
    for (const [id, key] of this.keys) if (hasDatabase(databases, key.db)) this.delete(id);
  }

  /** Removes the keys that have expired. */
  expire(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    let nextMs = Infinity;
    this.keys.forEach(({ expiresAt }, id) => {
      if (expiresAt > nowMs) nextMs = Math.min(nextMs, expiresAt);
      else if (expiresAt !== NO_EXPIRY) this.delete(id);
    });
    this.#nextExpiryMs = nextMs;
  }

  /**
   * True if the data has shrunk so much that only a new sample can compare it with this limit. The unit never falls.
   */
  isTooCoarseFor(bytesMax: number): boolean {
    return this.#unit > 1 && this.#unit * UNITS_MIN > Math.max(bytesMax, this.bytes);
  }

  #isSampled(id: number, bytes: number): boolean {
    return fractionOf(id, SALT) * this.#unit < bytes;
  }

  #count({ bytes, expiresAt }: SampledKey, sign: number): void {
    this.bytes += sign * Math.max(bytes, this.#unit);
    if (expiresAt !== NO_EXPIRY) this.expiring += sign;
  }

  /** Raises the unit. The keys that remain are those that the new unit would have sampled from the start. */
  #coarsen(): void {
    this.#unit = Math.ceil(1.25 * Math.max(this.#unit, this.bytes / this.keys.size));
    this.bytes = this.expiring = 0;
    this.keys.forEach((key, id) => {
      if (key.bytes < this.#unit) key.name = undefined;
      if (this.#isSampled(id, key.bytes)) this.#count(key, 1);
      else this.keys.delete(id);
    });
  }
}
