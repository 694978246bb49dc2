/**
 * The memory in which a cursor keeps its current key. It has a DataView, so that keys are copied and compared four
 * bytes at a time, which is several times faster than a loop over bytes.
 *
 * Creating a DataView costs as much as reading two rows, so the keys of many cursors share one slab and its view. No
 * part of a slab is ever used twice. The garbage collector frees a slab after its last cursor.
 */

import { KIB } from '../../base/limits.js';

/** The capacity that a cursor starts with. */
const KEY_MEMORY_BYTES = 64;
const SLAB_BYTES = 8 * KIB;
const WORD_BYTES = 4;

/** The allocator state of this thread. No result depends on it. */
const slab = {
  buffer: new ArrayBuffer(0),
  view: new DataView(new ArrayBuffer(0)),
  used: SLAB_BYTES,
};

export class KeyMemory {
  /** Its length is the capacity. */
  readonly bytes: Uint8Array;
  /** `bytes` begins at offset `at` of `view`. The view has room for a last word that reaches past the capacity. */
  readonly view: DataView;
  readonly at: number;

  constructor(capacity: number = KEY_MEMORY_BYTES) {
    const size = capacity + WORD_BYTES;
    if (slab.used + size > SLAB_BYTES) {
      slab.buffer = new ArrayBuffer(Math.max(SLAB_BYTES, size));
      slab.view = new DataView(slab.buffer);
      slab.used = 0;
    }
    this.bytes = new Uint8Array(slab.buffer, slab.used, capacity);
    this.view = slab.view;
    this.at = slab.used;
    slab.used += size;
  }

  /**
   * Copies `length` bytes at offset `from` of `source` to index `to`, and overwrites up to three bytes after them. The
   * source must have three more bytes too.
   */
  copyFrom(source: DataView, from: number, to: number, length: number): void {
    const { view } = this;
    const at = this.at + to;
    for (let i = 0; i < length; i += WORD_BYTES) {
      view.setInt32(at + i, source.getInt32(from + i, true), true);
    }
  }
}

/** Compares the first `aLength` bytes of `a` with the first `bLength` bytes of `b`, as `compareBytes` does. */
export function compareKeyMemory(a: KeyMemory, aLength: number, b: KeyMemory, bLength: number): number {
  const shared = aLength < bLength ? aLength : bLength;
  for (let i = 0; i < shared; i += WORD_BYTES) {
    let own = a.view.getUint32(a.at + i);
    let other = b.view.getUint32(b.at + i);
    if (own === other) continue;
    // The last word may include bytes beyond the shorter key.
    const excess = i + WORD_BYTES - shared;
    if (excess > 0) {
      own >>>= 8 * excess;
      other >>>= 8 * excess;
    }
    if (own !== other) return own < other ? -1 : 1;
  }
  return aLength - bLength;
}
