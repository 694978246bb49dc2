/**
 * A map that lives long while its entries live briefly, such as the requests in flight.
 *
 * A plain Map replaces its hash table after a few deletions, and allocates the new table in the generation of the
 * previous one. After one full collection, all its tables are therefore in V8's old generation. A discarded table there
 * still refers to its entries, so minor collections promote nearly every request, and its network buffer is freed only
 * by the next full collection. This class moves its entries to a new, young Map from time to time.
 */

/** The entries move after this many deletions, or after DELETIONS_PER_ENTRY for each entry if that is more. */
const DELETIONS_MIN = 256;
const DELETIONS_PER_ENTRY = 16;

export class TransientMap<K, V> {
  #map = new Map<K, V>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): void {
    const map = this.#map;
    map.delete(key);
    if (++this.#deletions < Math.max(DELETIONS_MIN, DELETIONS_PER_ENTRY * map.size)) return;
    this.#map = new Map(map);
    this.#deletions = 0;
  }

  clear(): void {
    this.#map = new Map();
    this.#deletions = 0;
  }

  /** Returns a copy of the values, in the order of insertion. */
  values(): V[] {
    return [...this.#map.values()];
  }

  /** Iterates over a copy of the entries, in the order of insertion. */
  [Symbol.iterator](): Iterator<[K, V]> {
    return [...this.#map].values();
  }
}
