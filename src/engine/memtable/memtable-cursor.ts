/**
 * Cursor over a memtable: the index gives the keys, the chains their versions.
 *
 * Entries may be inserted between moves (same thread): the cursor keeps the offset of its entry,
 * which never moves. It passes every entry that was there when it was positioned; of those that came
 * later it may or may not see some; order always holds.
 *
 * Backwards through versions: chains have links to older entries only, so the offsets of the newer
 * ones are kept on a stack while going back, 4 bytes per version of the one current key.
 */
import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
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
import type { ArtPath } from './art-path.js';
import type { SkipListPath } from './skiplist.js';

/** What the cursor needs of its memtable. */
export interface EntrySource {
  readonly data: Uint8Array;
  readonly view: DataView;
  find(keyBytes: Uint8Array, keyStart: number, keyLength: number): number;
}

const NO_WORDS = new Uint32Array(0);
const NEWER_INITIAL = 16;
/** The value of #newerCount when the stack does not hold the newer entries of the current key. */
const UNKNOWN = -1;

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
  readonly #source: EntrySource;
  readonly #view: DataView;
  readonly #artPath: ArtPath | undefined;
  readonly #listPath: SkipListPath | undefined;
  /** Offsets of the current key's entries before the current one, newest first; see #newerCount. */
  #newer: Uint32Array = NO_WORDS;
  #newerCount: number = UNKNOWN;

  /** Made by Memtable.newCursor. Exactly one of the paths is there. */
  constructor(
    source: EntrySource,
    artPath: ArtPath | undefined,
    listPath: SkipListPath | undefined,
  ) {
    this.keyBytes = source.data;
    this.valueBytes = source.data;
    this.#source = source;
    this.#view = source.view;
    this.#artPath = artPath;
    this.#listPath = listPath;
  }

  first(): void {
    this.#enterKey(this.#artPath !== undefined ? this.#artPath.first() : this.#list().first());
  }

  last(): void {
    this.lastKey();
    this.goOlder();
  }

  /** To the newest entry of the last key. */
  protected lastKey(): void {
    this.#enterKey(this.#artPath !== undefined ? this.#artPath.last() : this.#list().last());
  }

  seek(key: Uint8Array, start: number, length: number): void {
    this.#enterKey(
      this.#artPath !== undefined
        ? this.#artPath.seek(key, start, length)
        : this.#list().seek(key, start, length),
    );
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    this.seekKeyBefore(key, start, length);
    this.goOlder();
  }

  /** To the newest entry of the last key before this one. */
  protected seekKeyBefore(key: Uint8Array, start: number, length: number): void {
    this.#enterKey(
      this.#artPath !== undefined
        ? this.#artPath.seekBefore(key, start, length)
        : this.#list().seekBefore(key, start, length),
    );
  }

  next(): void {
    const older = entryNext(this.#view, this.at);
    if (older === 0) {
      this.nextKey();
      return;
    }
    if (this.#newerCount !== UNKNOWN) this.#pushNewer(this.at);
    this.#load(older);
  }

  /** To the newest entry of the next key. Requires valid. */
  nextKey(): void {
    this.#enterKey(this.#artPath !== undefined ? this.#artPath.next() : this.#list().next());
  }

  prev(): void {
    this.findNewer();
    if (this.#newerCount === 0) {
      this.prevKey();
      this.goOlder();
      return;
    }
    this.#newerCount--;
    this.#load(this.#newer[this.#newerCount] as number);
  }

  /** To the newest entry of the previous key, without a walk through its versions. Requires valid. */
  prevKey(): void {
    this.#enterKey(this.#artPath !== undefined ? this.#artPath.prev() : this.#list().prev());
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

  #enterKey(head: number): void {
    this.#newerCount = UNKNOWN;
    this.#load(head);
  }

  /** True if `prev` stays on this key and can use the stack, without reading anything that a writer changes. */
  protected get hasNewer(): boolean {
    return this.#newerCount > 0;
  }

  /** Newer entries of the key that are known, for `standAt`. */
  protected get newerCount(): number {
    return this.#newerCount;
  }

  /** Repositions the cursor on an entry of the key that the path is at. */
  protected standAt(at: number, newerCount = UNKNOWN): void {
    this.#newerCount = newerCount;
    this.#load(at);
  }

  /**
   * Moves up to `steps` entries towards the oldest version of the key. Returns false if it has not arrived yet. The cursor must
   * be on the newest version, or where an earlier call stopped.
   */
  protected goOlder(steps = Infinity): boolean {
    if (this.#newerCount === UNKNOWN) this.#newerCount = 0;
    let at = this.at;
    let older = at === 0 ? 0 : entryNext(this.#view, at);
    if (older === 0) return true;
    for (let i = 0; older !== 0 && i < steps; i++) {
      this.#pushNewer(at);
      at = older;
      older = entryNext(this.#view, at);
    }
    this.#load(at);
    return older === 0;
  }

  /** Fills the stack with the entries newer than the current one, including recent inserts, unless it is filled already. */
  protected findNewer(): void {
    if (this.#newerCount !== UNKNOWN) return;
    this.#newerCount = 0;
    let at = this.#source.find(this.keyBytes, this.keyStart, this.keyLength);
    while (at !== this.at) {
      assert(at !== 0, 'memtable cursor: its entry is in the index');
      this.#pushNewer(at);
      at = entryNext(this.#view, at);
    }
  }

  #pushNewer(at: number): void {
    if (this.#newerCount === this.#newer.length) {
      const grown = new Uint32Array(Math.max(NEWER_INITIAL, 2 * this.#newer.length));
      grown.set(this.#newer);
      this.#newer = grown;
    }
    this.#newer[this.#newerCount++] = at;
  }

  #load(at: number): void {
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
