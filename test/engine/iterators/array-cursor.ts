/** A cursor over a sorted array of entries: the obvious implementation, and a source for others. */

import { compareArrays } from '../../../src/base/bytes/bytes.js';
import type { EntryCursor } from '../../../src/engine/iterators/entry-cursor.js';
import { previousKeyAt, viewlessKey, type ModelEntry } from '../model-entry.js';

export class ArrayCursor implements EntryCursor {
  valid = false;
  keyBytes = new Uint8Array(0);
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = 0;
  valueBytes = new Uint8Array(0);
  valueStart = 0;
  valueLength = 0;
  isClosed = false;
  /** A move to the entry at this index fails, like a move to a corrupt block. */
  brokenAt: number | undefined = undefined;
  readonly #entries: readonly ModelEntry[];
  #at = -1;

  /** `entries` in internal order. */
  constructor(entries: readonly ModelEntry[]) {
    this.#entries = entries;
  }

  seek(key: Uint8Array, start: number, length: number): void {
    const target = viewlessKey(key, start, length);
    const at = this.#entries.findIndex((entry) => compareArrays(entry.key, target) >= 0);
    this.#show(at === -1 ? this.#entries.length : at);
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    const target = viewlessKey(key, start, length);
    const below = this.#entries.filter((entry) => compareArrays(entry.key, target) < 0);
    this.#show(previousKeyAt(this.#entries, below.length));
  }

  first(): void {
    this.#show(0);
  }

  last(): void {
    this.#show(previousKeyAt(this.#entries, this.#entries.length));
  }

  next(): void {
    this.#mustBeValid();
    this.#show(this.#at + 1);
  }

  prev(): void {
    this.#mustBeValid();
    this.#show(previousKeyAt(this.#entries, this.#at));
  }

  nextKey(): void {
    this.#mustBeValid();
    const key = (this.#entries[this.#at] as ModelEntry).key;
    let at = this.#at;
    while (at < this.#entries.length && compareArrays((this.#entries[at] as ModelEntry).key, key) === 0) at++;
    this.#show(at);
  }

  /**
   * Returns false at every other position, so that tests cover both the fast path and the fallback of a backward merge.
   */
  isAtOldest(): boolean {
    const [own, next] = [this.#entries[this.#at] as ModelEntry, this.#entries[this.#at + 1]];
    return this.#at % 2 === 0 && (next === undefined || compareArrays(own.key, next.key) !== 0);
  }

  close(): void {
    this.isClosed = true;
    this.valid = false;
  }

  #mustBeValid(): void {
    if (!this.valid) throw new Error('array cursor: moved without a current entry');
  }

  /** Poisons the old buffers, so that a reader that keeps them too long is found out. */
  #show(at: number): void {
    this.keyBytes.fill(0xdb);
    this.valueBytes.fill(0xdb);
    this.#at = at;
    const entry = this.#entries[at];
    this.valid = false;
    if (at === this.brokenAt) throw new Error('array cursor: broken');
    this.valid = entry !== undefined;
    if (entry === undefined) return;
    const pad = at % 3;
    this.keyBytes = new Uint8Array(pad + entry.key.length + 1);
    this.keyBytes.set(entry.key, pad);
    this.keyStart = pad;
    this.keyLength = entry.key.length;
    this.valueBytes = Uint8Array.of(0, ...entry.value);
    this.valueStart = 1;
    this.valueLength = entry.value.length;
    this.version = entry.version;
    this.seq = entry.seq;
    this.kind = entry.kind;
    this.expiresAt = entry.expiresAt;
  }
}
