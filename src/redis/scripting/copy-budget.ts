/** Bounds what is copied out of the interpreter. Lua can hold one long string in many places at no cost; copies cannot. */
import { MEMORY_BYTES_MAX, OutOfMemory } from './lua/machine.js';

/** The approximate memory overhead of a value. */
const VALUE_BYTES = 128;

export class CopyBudget {
  #left = MEMORY_BYTES_MAX;

  /** Counts one value. @throws OutOfMemory */
  take(bytes: number): void {
    this.#left -= VALUE_BYTES + bytes;
    if (this.#left < 0) throw new OutOfMemory();
  }
}
