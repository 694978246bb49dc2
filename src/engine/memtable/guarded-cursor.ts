/**
 * A cursor over a memtable that another thread writes, synchronized like a seqlock reader. If the index changed during
 * a move, the result is discarded and the move is retried from its starting entry, which never moves in memory.
 */

import { entryKeyLength, entryKeyStart } from '../entry.js';
import type { ArtPath } from './art-path.js';
import type { IndexGuard } from './index-guard.js';
import { type EntrySource, MemtableCursor } from './memtable-cursor.js';
import type { SkipListPath } from './skiplist.js';

export class GuardedCursor extends MemtableCursor {
  readonly #source: EntrySource;
  readonly #guard: IndexGuard;
  readonly #noteVersion: (version: number) => void;

  /** Made by Memtable.openCursor. `noteVersion` invalidates paths that were built under another guard version. */
  constructor(
    source: EntrySource,
    artPath: ArtPath | undefined,
    listPath: SkipListPath | undefined,
    guard: IndexGuard,
    noteVersion: (version: number) => void,
  ) {
    super(source, artPath, listPath);
    this.#source = source;
    this.#guard = guard;
    this.#noteVersion = noteVersion;
  }

  override first(): void {
    this.#move(0, () => super.first());
  }

  override last(): void {
    this.#move(0, () => super.last());
  }

  override seek(key: Uint8Array, start: number, length: number): void {
    this.#move(0, () => super.seek(key, start, length));
  }

  override seekBefore(key: Uint8Array, start: number, length: number): void {
    this.#move(0, () => super.seekBefore(key, start, length));
  }

  override next(): void {
    this.#move(this.at, () => super.next());
  }

  override nextKey(): void {
    this.#move(this.at, () => super.nextKey());
  }

  override prev(): void {
    this.#move(this.at, () => super.prev());
  }

  /** The writer may be changing the entry's link, which is unaligned, so a torn read could return 0. */
  override isAtOldest(): boolean {
    const version = this.#guard.begin();
    return super.isAtOldest() && this.#guard.isStill(version);
  }

  /** `from`: the entry that the move is relative to, or 0. */
  #move(from: number, move: () => void): void {
    const guard = this.#guard;
    for (let tries = 0; ; tries++) {
      const version = guard.begin();
      this.#noteVersion(version);
      try {
        if (tries > 0 && from !== 0) this.#returnTo(from);
        move();
      } catch (error) {
        if (guard.isStill(version)) throw error;
        continue;
      }
      if (guard.isStill(version)) return;
    }
  }

  #returnTo(at: number): void {
    const { data, view } = this.#source;
    super.seek(data, entryKeyStart(view, at), entryKeyLength(view, at));
    this.standAt(at);
  }
}
