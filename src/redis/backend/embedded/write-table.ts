/**
 * The writes of one batch, with one entry per key, in a hash table over the key bytes. A Map would need a string for
 * each key, and building that string would cost as much as the rest of a write.
 *
 * `#slots` uses open addressing with linear probing. A slot holds 1 + the index of a write in `all`, or 0 if it is
 * empty. Only the newest write is ever removed, so a removal cannot break a probe sequence.
 */

import { SortedNames } from '../sorted-names.js';
import { databaseOfStored, isSystemName } from './layout.js';
import type { PendingWrite } from './pending-write.js';

const SLOTS_MIN = 64;
const INITIAL_SLOTS_MAX = 8192;

export class WriteTable {
  /** The writes, in the order in which their keys were first written. */
  readonly all: PendingWrite[] = [];
  #slots: Int32Array;
  #mask: number;
  /** The results of `namesIn`, by database, each with the number of writes in `all` that it has seen. */
  #sorted: Map<number, { readonly names: SortedNames; seen: number }> | undefined = undefined;

  /** `writes` is the expected number of writes. */
  constructor(writes: number) {
    this.#slots = new Int32Array(slotsFor(writes));
    this.#mask = this.#slots.length - 1;
  }

  /**
   * Returns the names of the keys that were written or deleted in a database. The cost depends on the writes since the
   * last call.
   */
  namesIn(db: number): SortedNames {
    const sorted = this.#sorted?.get(db) ?? { names: new SortedNames(), seen: 0 };
    (this.#sorted ??= new Map()).set(db, sorted);
    for (; sorted.seen < this.all.length; sorted.seen++) {
      const write = this.all[sorted.seen] as PendingWrite;
      if (databaseOfStored(write.family, write.key) !== db) continue;
      const { name } = write;
      if (!isSystemName(name)) sorted.names.add(name);
    }
    return sorted.names;
  }

  /** Returns the write of a key. `hash` is the key's `keyHash`. */
  find(family: number, key: Uint8Array, hash: number): PendingWrite | undefined {
    const place = this.#slots[this.#slotOf(family, key, hash)] as number;
    return place === 0 ? undefined : this.all[place - 1];
  }

  /** True if any key in the table has this hash. */
  hasHash(hash: number): boolean {
    const slots = this.#slots;
    for (let slot = hash & this.#mask; slots[slot] !== 0; slot = (slot + 1) & this.#mask) {
      if (this.all[(slots[slot] as number) - 1]?.hash === hash) return true;
    }
    return false;
  }

  /** True if this write is the current one of its key. */
  has(write: PendingWrite): boolean {
    return this.all[write.index] === write;
  }

  /** Adds a write. If it replaces an earlier write of the key, that one is stored in its `previous` field. */
  add(write: PendingWrite): void {
    const { all } = this;
    const slot = this.#slotOf(write.family, write.key, write.hash);
    const place = this.#slots[slot] as number;
    if (place > 0) {
      write.index = place - 1;
      write.previous = all[place - 1];
      all[place - 1] = write;
      return;
    }
    write.index = all.length;
    this.#slots[slot] = all.push(write);
    if (2 * all.length > this.#slots.length) this.#grow();
  }

  /** Undoes `add`. The write must be the newest one that has not been undone yet. */
  undo(write: PendingWrite): void {
    if (write.previous !== undefined) {
      this.all[write.index] = write.previous;
      return;
    }
    this.#slots[this.#slotOf(write.family, write.key, write.hash)] = 0;
    this.all.pop();
    this.#sorted = undefined;
  }

  /** Returns the slot of the key, or the empty slot where it would be inserted. */
  #slotOf(family: number, key: Uint8Array, hash: number): number {
    const slots = this.#slots;
    const mask = this.#mask;
    let slot = hash & mask;
    for (;;) {
      const place = slots[slot] as number;
      if (place === 0) return slot;
      const write = this.all[place - 1] as PendingWrite;
      if (write.hash === hash && write.family === family && isSame(write.key, key)) return slot;
      slot = (slot + 1) & mask;
    }
  }

  #grow(): void {
    const slots = new Int32Array(4 * this.#slots.length);
    const mask = slots.length - 1;
    for (const { hash, index } of this.all) {
      let slot = hash & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = index + 1;
    }
    this.#slots = slots;
    this.#mask = mask;
  }
}

function slotsFor(writes: number): number {
  let slots = SLOTS_MIN;
  while (slots < 2 * writes && slots < INITIAL_SLOTS_MAX) slots *= 2;
  return slots;
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  const { length } = a;
  if (length !== b.length) return false;
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return false;
  return true;
}
