/**
 * Bounds what is copied out of the interpreter. Lua can hold one long string in many places at no cost; copies cannot.
 */

import { OutOfMemory, type ScriptLimits } from './lua/machine.js';

/** The approximate memory overhead of a value. */
const VALUE_BYTES = 128;

export class CopyBudget {
  #left: number;
  #heapLeft: number;

  constructor({ bytes, heapBytes }: ScriptLimits) {
    this.#left = bytes;
    this.#heapLeft = heapBytes;
  }

  /** Counts one value, whose objects take `heapBytes`. @throws OutOfMemory */
  take(bytes: number, heapBytes = VALUE_BYTES): void {
    this.#left -= heapBytes + bytes;
    this.#heapLeft -= heapBytes;
    if (this.#left < 0 || this.#heapLeft < 0) throw new OutOfMemory();
  }
}
