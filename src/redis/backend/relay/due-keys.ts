/** A timer wheel of keys, ordered by expiry time in slots of 100 ms. Its memory is bounded. */
import { MIB } from '../../../base/limits.js';

const SLOT_MS = 100;
const BYTES_MAX = 256 * MIB;
/** The approximate memory overhead of a key, in addition to its name. */
const KEY_BYTES = 200;

export interface DueKey {
  readonly name: string;
  /** The expiry time in milliseconds since 1970. */
  readonly expiresAt: number;
  readonly slot: number;
}

export class DueKeys {
  readonly #byName = new Map<string, DueKey>();
  readonly #bySlot = new Map<number, Set<DueKey>>();
  readonly #bytesMax: number;
  #bytes = 0;
  /** All slots before this one are empty. */
  #firstSlot: number;

  constructor(nowMs: number, heapBytes: number) {
    this.#bytesMax = Math.min(BYTES_MAX, heapBytes / 8);
    this.#firstSlot = Math.floor(nowMs / SLOT_MS);
  }

  get size(): number {
    return this.#byName.size;
  }

  /** True if this entry is still current: its key has been neither deleted nor added again. */
  has(key: DueKey): boolean {
    return this.#byName.get(key.name) === key;
  }

  /** Adds a key, which must not be present. Returns false if the memory limit is reached. */
  add(name: string, expiresAt: number): boolean {
    if (this.#bytes > this.#bytesMax) return false;
    const slot = Math.max(this.#firstSlot, Math.ceil(expiresAt / SLOT_MS));
    const key = { name, expiresAt, slot };
    this.#byName.set(name, key);
    this.#bySlot.set(slot, (this.#bySlot.get(slot) ?? new Set<DueKey>()).add(key));
    this.#bytes += name.length + KEY_BYTES;
    return true;
  }

  delete(name: string): void {
    const key = this.#byName.get(name);
    if (key === undefined) return;
    const slot = this.#bySlot.get(key.slot) as Set<DueKey>;
    slot.delete(key);
    if (slot.size === 0) this.#bySlot.delete(key.slot);
    this.#byName.delete(name);
    this.#bytes -= name.length + KEY_BYTES;
  }

  /** Returns the earliest keys that are due, up to the limits. They stay in the wheel until they are deleted. */
  due(nowMs: number, countMax: number, bytesMax: number): DueKey[] {
    const due: DueKey[] = [];
    let bytes = 0;
    for (let slot = this.#firstSlot; slot * SLOT_MS <= nowMs; slot++) {
      if (due.length === 0) this.#firstSlot = slot;
      for (const key of this.#bySlot.get(slot) ?? []) {
        bytes += key.name.length;
        if (due.push(key) === countMax || bytes >= bytesMax) return due;
      }
    }
    return due;
  }
}
