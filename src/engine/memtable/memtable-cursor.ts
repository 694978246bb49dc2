/**
 * Cursor over a memtable: the index gives the keys, the chains their versions.
 *
 * Entries may be inserted between moves (same thread): the cursor keeps the offset of its entry,
 * which never moves. It passes every entry that was there when it was positioned; of those that came
 * later it may or may not see some; order always holds.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { settleLayout } from '../../base/object-layout.js';
import {
  entryExpiresAt,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryNext,
  entrySeq,
  entryValueLength,
  entryVersion,
  NO_EXPIRY,
} from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { ArtPath } from './art-path.js';
import type { SkipListPath } from './skiplist.js';

/** What the cursor needs of its memtable. */
export interface EntrySource {
  readonly data: Uint8Array;
  readonly view: DataView;
}

export class MemtableCursor implements EntryCursor {
  valid = false;
  keyBytes: Uint8Array;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt: number = NO_EXPIRY;
  valueBytes: Uint8Array;
  valueStart = 0;
  valueLength = 0;
  /** Data arena offset of the current entry; 0 when not valid. */
  at = 0;
  readonly #view: DataView;
  readonly #artPath: ArtPath | undefined;
  readonly #listPath: SkipListPath | undefined;

  /** Made by Memtable.newCursor. Exactly one of the paths is there. */
  constructor(source: EntrySource, artPath: ArtPath | undefined, listPath: SkipListPath | undefined) {
    this.keyBytes = source.data;
    this.valueBytes = source.data;
    this.#view = source.view;
    this.#artPath = artPath;
    this.#listPath = listPath;
    settleLayout(MemtableCursor, source, artPath, listPath);
  }

  first(): void {
    this.standAt(this.#artPath !== undefined ? this.#artPath.first() : this.#list().first());
  }

  last(): void {
    this.standAt(this.#artPath !== undefined ? this.#artPath.last() : this.#list().last());
  }

  seek(key: Uint8Array, start: number, length: number): void {
    this.standAt(
      this.#artPath !== undefined ? this.#artPath.seek(key, start, length) : this.#list().seek(key, start, length),
    );
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    this.standAt(
      this.#artPath !== undefined
        ? this.#artPath.seekBefore(key, start, length)
        : this.#list().seekBefore(key, start, length),
    );
  }

  next(): void {
    const older = entryNext(this.#view, this.at);
    if (older === 0) this.nextKey();
    else this.standAt(older);
  }

  /** To the newest entry of the next key. Requires valid. */
  nextKey(): void {
    this.standAt(this.#artPath !== undefined ? this.#artPath.next() : this.#list().next());
  }

  prev(): void {
    this.standAt(this.#artPath !== undefined ? this.#artPath.prev() : this.#list().prev());
  }

  isAtOldest(): boolean {
    return entryNext(this.#view, this.at) === 0;
  }

  close(): void {
    this.valid = false;
    this.at = 0;
    this.keyBytes = EMPTY_BYTES;
    this.valueBytes = EMPTY_BYTES;
  }

  #list(): SkipListPath {
    return this.#listPath as SkipListPath;
  }

  /** Makes the entry at an offset current. The path must be at its key. */
  protected standAt(at: number): void {
    this.at = at;
    this.valid = at !== 0;
    if (at === 0) return;
    const view = this.#view;
    const keyStart = entryKeyStart(view, at);
    const keyLength = entryKeyLength(view, at);
    this.keyStart = keyStart;
    this.keyLength = keyLength;
    this.version = entryVersion(view, at);
    this.seq = entrySeq(view, at);
    this.kind = entryKind(view, at);
    this.expiresAt = entryExpiresAt(view, at);
    this.valueStart = keyStart + keyLength;
    this.valueLength = entryValueLength(view, at);
  }
}
