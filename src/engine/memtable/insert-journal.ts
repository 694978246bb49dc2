/**
 * The offsets of a memtable's latest entries, in the order of their insertion. Readers in any thread learn from it
 * which keys have been written since they last looked (read-state/dead-ranges.ts), so the writer needs to know nothing
 * about them.
 *
 * The memory consists of 32-bit words: the number of inserts, and then a ring of offsets whose length is a power of
 * two.
 */

import type { IndexGuard } from './index-guard.js';

/** The ring has room for all entries of a memtable if they average this size. */
const DATA_BYTES_PER_SLOT = 128;

/** Returns the size of the journal for a data arena of `dataBytes`. */
export function journalBytesFor(dataBytes: number): number {
  return 4 + (4 << (31 - Math.clz32(Math.max(1, dataBytes / DATA_BYTES_PER_SLOT))));
}

export class InsertJournal {
  readonly #words: Uint32Array;
  readonly #mask: number;
  readonly #guard: IndexGuard | undefined;

  /** A guard is required if another thread inserts. */
  constructor(memory: SharedArrayBuffer, guard: IndexGuard | undefined) {
    this.#words = new Uint32Array(memory, 0, memory.byteLength >>> 2);
    this.#mask = this.#words.length - 2;
    this.#guard = guard;
  }

  reset(): void {
    this.#words[0] = 0;
  }

  add(at: number): void {
    const words = this.#words;
    const count = words[0] as number;
    words[1 + (count & this.#mask)] = at;
    words[0] = count + 1;
  }

  /** Returns the number of inserts so far. A later seek finds all of their entries in the index. */
  count(): number {
    const guard = this.#guard;
    if (guard === undefined) return this.#words[0] as number;
    for (;;) {
      const version = guard.begin();
      const count = this.#words[0] as number;
      if (guard.isStill(version)) return count;
    }
  }

  /**
   * Returns the offsets of the inserts between two results of `count`, or undefined if the ring no longer holds all of
   * them.
   */
  between(from: number, to: number): number[] | undefined {
    const offsets: number[] = [];
    for (let i = from; i < to; i++) offsets.push(this.#words[1 + (i & this.#mask)] as number);
    // This check comes last, because another thread may overwrite the slots during the copy.
    return this.count() - from <= this.#mask + 1 ? offsets : undefined;
  }
}
