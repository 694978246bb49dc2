/**
 * A sorted map of region ranges, used for the routing tables of clients and PD. The ranges never overlap, but may leave
 * gaps. If two regions claim the same key, the one with the higher epoch version wins, because a split or merge has
 * produced it. Lookups use binary search, since there may be thousands of regions.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { compareStarts, FIRST_KEY, type UserRange } from '../../base/key-range.js';
import { ChunkedList } from './chunked-list.js';

/**
 * The user keys [start, end) of a region. An undefined bound is open. The range changes only together with the epoch
 * version.
 */
export interface RegionRange extends UserRange {
  readonly regionId: number;
  readonly rangeVersion: number;
}

/** Called with 1 after an entry was inserted, and with -1 before one is removed. */
export type RegionMapListener<T> = (known: T, sign: 1 | -1) => void;

/** `T` is the caller's information about one region. */
export class RegionMap<T> {
  readonly #rangeOf: (known: T) => RegionRange;
  readonly #onChange: RegionMapListener<T> | undefined;
  readonly #list = new ChunkedList<T>();
  readonly #byId = new Map<number, T>();

  constructor(rangeOf: (known: T) => RegionRange, onChange?: RegionMapListener<T>) {
    this.#onChange = onChange;
    this.#rangeOf = rangeOf;
  }

  /** All regions in key order. The array is valid until the next call of `place`. */
  get all(): readonly T[] {
    return this.#list.all;
  }

  byId(regionId: number): T | undefined {
    return this.#byId.get(regionId);
  }

  /**
   * Inserts a region, replacing its previous entry and all older regions that overlap it. Returns false, and changes
   * nothing, if a newer region overlaps it.
   */
  place(next: T): boolean {
    const { regionId, start, end, rangeVersion } = this.#rangeOf(next);
    const known = this.#byId.get(regionId);
    if (known !== undefined && this.#rangeOf(known).rangeVersion === rangeVersion) {
      this.#onChange?.(known, -1);
      this.#list.set(this.#countBefore(start), next);
      this.#byId.set(regionId, next);
      this.#onChange?.(next, 1);
      return true;
    }
    const index = this.#countBefore(start);
    const others = this.#within(index, start, end).filter((one) => one !== known);
    if (others.some((one) => this.#rangeOf(one).rangeVersion > rangeVersion)) return false;
    for (const one of others) this.#remove(one);
    if (known !== undefined) this.#remove(known);
    const isUnmoved = known === undefined && others.length === 0;
    this.#list.insert(isUnmoved ? index : this.#countBefore(start), next);
    this.#byId.set(regionId, next);
    this.#onChange?.(next, 1);
    return true;
  }

  #remove(known: T): void {
    const { regionId, start } = this.#rangeOf(known);
    this.#onChange?.(known, -1);
    this.#list.remove(this.#countBefore(start));
    this.#byId.delete(regionId);
  }

  /** Returns the regions that overlap a range. `index` is the number of regions that start before the range. */
  #within(index: number, start = FIRST_KEY, end?: Uint8Array): readonly T[] {
    const found: T[] = [];
    for (let i = Math.max(0, index - 1); i < this.#list.length; i++) {
      const known = this.#list.get(i) as T;
      const range = this.#rangeOf(known);
      if (end !== undefined && compareStarts(range.start, end) >= 0) break;
      if (range.end === undefined || compareArrays(start, range.end) < 0) found.push(known);
    }
    return found;
  }

  /** Returns the region that contains a key. */
  find(key = FIRST_KEY): T | undefined {
    const found = this.#list.get(this.#countBefore(key, true) - 1);
    if (found === undefined) return undefined;
    const { end } = this.#rangeOf(found);
    return end === undefined || compareArrays(key, end) < 0 ? found : undefined;
  }

  /**
   * Returns the region that contains the keys just below `end`, for reverse scans. Undefined stands for the end of the
   * key space.
   */
  findBelow(end: Uint8Array | undefined): T | undefined {
    const count = end === undefined ? this.#list.length : this.#countBefore(end);
    const found = this.#list.get(Math.max(0, count - 1));
    if (found === undefined) return undefined;
    const { start, end: last } = this.#rangeOf(found);
    if (end === undefined) return last === undefined ? found : undefined;
    // No key is below the empty key. The first region is returned for that bound, and it responds with an empty page.
    const isAbove = start !== undefined && compareArrays(end, start) <= 0;
    return isAbove || (last !== undefined && compareArrays(end, last) > 0) ? undefined : found;
  }

  /** Counts the regions that start before a key, or also at the key if `isWith` is set. */
  #countBefore(key = FIRST_KEY, isWith = false): number {
    return this.#list.countWhile((known) => {
      const order = compareArrays(this.#rangeOf(known).start ?? FIRST_KEY, key);
      return order < 0 || (isWith && order === 0);
    });
  }
}
