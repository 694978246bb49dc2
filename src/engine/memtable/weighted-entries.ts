/**
 * A sample of a memtable's entries in which each byte has the same chance. A sample of every n-th entry cannot give
 * sizes, because it either misses a large row or counts it n times.
 */

import { KIB } from '../../base/limits.js';
import { entryKeyLength, entryKind, entryValueLength, entryValueStart, KIND_VALUE_POINTER } from '../entry.js';
import { rowBytesOf } from '../sst/size-samples.js';

/** Every row of this size is in the sample. Of the smaller rows, one is chosen for each STEP bytes. */
const STEP = 2 * KIB;

export class WeightedEntries {
  /** The offsets of the chosen entries, in order of insertion. Callers must not modify it. */
  readonly offsets: number[] = [];
  readonly #data: Uint8Array;
  readonly #view: DataView;
  /** The number of small rows that have been chosen. */
  #steps = 0;
  /** The bytes of small rows that precede the next chosen byte. */
  #gap = 0;

  constructor(data: Uint8Array, view: DataView) {
    this.#data = data;
    this.#view = view;
  }

  add(at: number): void {
    const bytes = this.rowBytesAt(at);
    if (bytes >= STEP) {
      this.offsets.push(at);
      return;
    }
    // The chosen byte has another place in each step. A fixed place would see only one range of a writer that
    // alternates between several.
    for (this.#gap -= bytes; this.#gap < 0; this.#steps++) {
      this.offsets.push(at);
      this.#gap += STEP - placeIn(this.#steps) + placeIn(this.#steps + 1);
    }
  }

  /** Returns `rowBytesOf` for the entry at an offset. */
  rowBytesAt(at: number): number {
    const view = this.#view;
    const keyLength = entryKeyLength(view, at);
    const valueLength = entryValueLength(view, at);
    if (entryKind(view, at) !== KIND_VALUE_POINTER) return keyLength + valueLength;
    const valueStart = entryValueStart(view, at);
    return rowBytesOf(keyLength, KIND_VALUE_POINTER, this.#data, valueStart, valueLength);
  }

  /** Returns the bytes that an element of `offsets` stands for. */
  weightAt(at: number): number {
    return Math.max(STEP, this.rowBytesAt(at));
  }
}

/** Returns an offset below STEP that shows no period in `step`, and is 0 for the first one. */
function placeIn(step: number): number {
  const mixed = Math.imul(step, 0x9e3779b1);
  return (Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) >>> 16) % STEP;
}
