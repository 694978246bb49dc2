/**
 * A cursor for one forward pass over a sealed memtable, as a flush makes it.
 *
 * Entries lie in the order of their writes, so a pass in key order misses the processor's cache at every entry. This
 * cursor takes a batch of keys from the index and touches their entries in a tight loop, in which the processor waits
 * for many misses at once. JavaScript has no prefetch instruction.
 */

import { entryBytes } from '../entry.js';
import type { ArtPath } from './art-path.js';
import { type EntrySource, MemtableCursor } from './memtable-cursor.js';
import type { SkipListPath } from './skiplist.js';

const BATCH_KEYS = 32;
const CACHE_LINE_BYTES = 64;
/** The processor's own prefetcher takes over in a longer entry. */
const TOUCHED_BYTES_MAX = 1024;

/** The other moves would leave the batch stale, so callers see this class only as a ForwardCursor. */
export class MemtablePass extends MemtableCursor {
  /** The combined bytes of all touches. Storing them keeps the compiler from removing the reads. */
  touched = 0;
  readonly #view: DataView;
  readonly #path: ArtPath | SkipListPath;
  /** The offset of the newest entry of each key in the batch. A 0 marks the end of the memtable. */
  readonly #batch = new Int32Array(BATCH_KEYS);
  /** The position of the current key in the batch. */
  #index = 0;

  /** Made by Memtable.newPass. Exactly one of the paths is defined. */
  constructor(source: EntrySource, artPath: ArtPath | undefined, listPath: SkipListPath | undefined) {
    super(source, artPath, listPath);
    this.#view = source.view;
    this.#path = artPath ?? (listPath as SkipListPath);
  }

  override first(): void {
    this.#enterBatch(this.#path.first());
  }

  override nextKey(): void {
    if (++this.#index < BATCH_KEYS) this.standAt(this.#batch[this.#index] as number);
    else this.#enterBatch(this.#path.next());
  }

  /** Fills the batch from the entry at offset `first` on, whose key is that of the path, and moves to that entry. */
  #enterBatch(first: number): void {
    const batch = this.#batch;
    let count = 0;
    for (let at = first; ; at = this.#path.next()) {
      batch[count] = at;
      if (at === 0 || ++count === BATCH_KEYS) break;
    }
    this.#touch(count);
    this.#index = 0;
    this.standAt(first);
  }

  /** The headers come first, because the second loop depends on the lengths in them. */
  #touch(count: number): void {
    const batch = this.#batch;
    const view = this.#view;
    let touched = 0;
    for (let i = 0; i < count; i++) touched ^= view.getUint8(batch[i] as number);
    for (let i = 0; i < count; i++) {
      const start = batch[i] as number;
      const last = start + Math.min(entryBytes(view, start), TOUCHED_BYTES_MAX) - 1;
      for (let at = last; at > start; at -= CACHE_LINE_BYTES) touched ^= view.getUint8(at);
    }
    this.touched = touched;
  }
}
