/**
 * A list for many insertions and removals in the middle, as in a large sorted table. In a plain array each of them
 * moves half of the items, and V8 runs its write barrier for every moved reference. This list moves only the items of
 * one chunk.
 */

import { lowerBound } from '../../base/lower-bound.js';

/** A chunk that grows beyond this length is split in two. */
const CHUNK_LENGTH_MAX = 512;

export class ChunkedList<T> {
  /** No chunk is empty. */
  readonly #chunks: T[][] = [];
  /** The index in the list of the first item of each chunk. */
  readonly #offsets: number[] = [];
  #length = 0;
  /** All items, until the next insertion or removal. */
  #flat: T[] | undefined;

  get length(): number {
    return this.#length;
  }

  /** All items as an array. The first use after an insertion or a removal builds a new array. */
  get all(): readonly T[] {
    if (this.#flat !== undefined) return this.#flat;
    const flat = new Array<T>(this.#length);
    let index = 0;
    for (const chunk of this.#chunks) for (const item of chunk) flat[index++] = item;
    return (this.#flat = flat);
  }

  /** Returns undefined for an index outside the list. */
  get(index: number): T | undefined {
    if (index < 0 || index >= this.#length) return undefined;
    const number = this.#chunkOf(index);
    return (this.#chunks[number] as T[])[index - (this.#offsets[number] as number)];
  }

  /** Replaces an existing item. */
  set(index: number, item: T): void {
    const number = this.#chunkOf(index);
    (this.#chunks[number] as T[])[index - (this.#offsets[number] as number)] = item;
    if (this.#flat !== undefined) this.#flat[index] = item;
  }

  /** `index` is at most the length of the list. */
  insert(index: number, item: T): void {
    if (this.#length === 0) {
      this.#chunks.push([]);
      this.#offsets.push(0);
    }
    const number = this.#chunkOf(index);
    const [chunk, offset] = [this.#chunks[number] as T[], this.#offsets[number] as number];
    chunk.splice(index - offset, 0, item);
    this.#resize(number, 1);
    if (chunk.length <= CHUNK_LENGTH_MAX) return;
    this.#chunks.splice(number + 1, 0, chunk.splice(CHUNK_LENGTH_MAX / 2));
    this.#offsets.splice(number + 1, 0, offset + chunk.length);
  }

  /** Removes an existing item. */
  remove(index: number): void {
    const number = this.#chunkOf(index);
    const chunk = this.#chunks[number] as T[];
    chunk.splice(index - (this.#offsets[number] as number), 1);
    this.#resize(number, -1);
    if (chunk.length > 0) return;
    this.#chunks.splice(number, 1);
    this.#offsets.splice(number, 1);
  }

  /** Counts the leading items that pass a test, by binary search. No item that passes may follow one that fails. */
  countWhile(test: (item: T) => boolean): number {
    const chunks = this.#chunks;
    const number = chunks.length === 1 ? 0 : lowerBound(chunks, (chunk) => test(chunk[0] as T)) - 1;
    if (number < 0) return 0;
    return (this.#offsets[number] as number) + lowerBound(chunks[number] as T[], test);
  }

  /** The search is written inline, because a client runs it for every key that it routes. */
  #chunkOf(index: number): number {
    const offsets = this.#offsets;
    let low = 0;
    for (let high = offsets.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((offsets[middle] as number) <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Records that a chunk has grown or shrunk by one item. */
  #resize(number: number, change: 1 | -1): void {
    const offsets = this.#offsets;
    for (let i = number + 1; i < offsets.length; i++) offsets[i] = (offsets[i] as number) + change;
    this.#length += change;
    this.#flat = undefined;
  }
}
