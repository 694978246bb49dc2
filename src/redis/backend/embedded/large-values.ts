/**
 * An LRU cache of large values. They are stored in the value log, which reads and verifies a value as a whole, so a
 * command that needs a few bytes (GETBIT, GETRANGE, SETBIT) would otherwise pay for the whole value each time.
 *
 * A value is cached with the sequence number of its entry, and is returned only while that entry is the newest of its
 * key. Writers therefore need not invalidate the cache.
 */

import { KIB, MIB } from '../../../base/limits.js';

/** Shorter values are not cached. */
export const LARGE_BYTES_MIN = 16 * KIB;
const BYTES_MAX = 64 * MIB;

interface LargeValue {
  readonly seq: number;
  readonly bytes: Uint8Array;
}

export class LargeValues {
  /** The values by key name, least recently used first. */
  readonly #values = new Map<string, LargeValue>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Returns the cached value if it belongs to the entry `seq`. The caller must not modify it. */
  find(name: string, seq: number): Uint8Array | undefined {
    const value = this.#remove(name);
    if (value?.seq !== seq) return undefined;
    this.#add(name, value);
    return value.bytes;
  }

  /** Caches a value. Its bytes must not be modified afterwards. */
  keep(name: string, seq: number, bytes: Uint8Array): void {
    this.#remove(name);
    if (bytes.length < LARGE_BYTES_MIN || bytes.length > BYTES_MAX) return;
    this.#add(name, { seq, bytes });
    for (const oldest of this.#values.keys()) {
      if (this.#bytes <= BYTES_MAX) return;
      this.#remove(oldest);
    }
  }

  #add(name: string, value: LargeValue): void {
    this.#values.set(name, value);
    this.#bytes += value.bytes.length;
  }

  #remove(name: string): LargeValue | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    this.#values.delete(name);
    this.#bytes -= value.bytes.length;
    return value;
  }
}
