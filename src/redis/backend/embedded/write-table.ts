/**
 * The writes of a batch, one for each key, found by the bytes of the key: a write asks nothing more than this of what is
 * pending, and a name for it in a map would cost as much as all the rest.
 *
 *   #places: an open hash table; 1 + the place of a write in `all`, or 0
 *
 * A write that is taken back is always the newest one, so that nothing is ever taken out between others.
 */
import type { PendingWrite } from './pending-write.js';

const PLACES_MIN = 64;
const PLACES_FIRST_MAX = 8192;

export class WriteTable {
  /** In the order in which their keys came first. */
  readonly all: PendingWrite[];
  #places: Int32Array;
  #mask: number;

  /** About so many `writes` will come. */
  constructor(writes: number) {
    this.all = [];
    this.#places = new Int32Array(placesFor(writes));
    this.#mask = this.#places.length - 1;
  }

  /** `hash`: keyHash(key). */
  find(family: number, key: Uint8Array, hash: number): PendingWrite | undefined {
    const place = this.#places[this.#slotOf(family, key, hash)] as number;
    return place === 0 ? undefined : this.all[place - 1];
  }

  /** Does any key have this hash? */
  hasHash(hash: number): boolean {
    const places = this.#places;
    for (let slot = hash & this.#mask; places[slot] !== 0; slot = (slot + 1) & this.#mask) {
      if (this.all[(places[slot] as number) - 1]?.hash === hash) return true;
    }
    return false;
  }

  /** Is it the one of its key? */
  has(write: PendingWrite): boolean {
    return this.all[write.place] === write;
  }

  /** Enters a write, and notes in it which one it replaces. */
  add(write: PendingWrite): void {
    const { all } = this;
    const slot = this.#slotOf(write.family, write.key, write.hash);
    const place = this.#places[slot] as number;
    if (place > 0) {
      write.place = place - 1;
      write.previous = all[place - 1];
      all[place - 1] = write;
      return;
    }
    write.place = all.length;
    this.#places[slot] = all.push(write);
    if (2 * all.length > this.#places.length) this.#grow();
  }

  /** Requires: it is the one that was added last, and not taken back. */
  takeBack(write: PendingWrite): void {
    if (write.previous !== undefined) {
      this.all[write.place] = write.previous;
      return;
    }
    this.#places[this.#slotOf(write.family, write.key, write.hash)] = 0;
    this.all.pop();
  }

  /** Where the key's write is told, or would be. */
  #slotOf(family: number, key: Uint8Array, hash: number): number {
    const places = this.#places;
    const mask = this.#mask;
    let slot = hash & mask;
    for (;;) {
      const place = places[slot] as number;
      if (place === 0) return slot;
      const write = this.all[place - 1] as PendingWrite;
      if (write.hash === hash && write.family === family && isSame(write.key, key)) return slot;
      slot = (slot + 1) & mask;
    }
  }

  #grow(): void {
    const places = new Int32Array(4 * this.#places.length);
    const mask = places.length - 1;
    for (const { hash, place } of this.all) {
      let slot = hash & mask;
      while (places[slot] !== 0) slot = (slot + 1) & mask;
      places[slot] = place + 1;
    }
    this.#places = places;
    this.#mask = mask;
  }
}

function placesFor(writes: number): number {
  let places = PLACES_MIN;
  while (places < 2 * writes && places < PLACES_FIRST_MAX) places *= 2;
  return places;
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  const { length } = a;
  if (length !== b.length) return false;
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return false;
  return true;
}
