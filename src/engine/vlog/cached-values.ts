/**
 * Keeps values of the value log in the row cache, for asynchronous scans. Such a scan cannot tell whether the system's
 * cache has a value, so it would otherwise pay for the thread pool at every read.
 *
 * The key of a row is the place of its record, which never changes, so no write invalidates it. It begins with a zero
 * byte, which is no column family.
 */

import { viewOf } from '../../base/bytes/codec.js';
import type { RowCache } from '../cache/row-cache.js';
import type { LookupResult } from '../iterators/lookup-result.js';
import { hashEncodedKey, KeyBuffer } from '../key.js';
import { pointerFileNumber, pointerStart } from '../value-pointer.js';

/** A zero byte, and the file number, the offset and the checksum seed of the segment as u32. */
const KEY_BYTES = 13;
const NO_STAMP = { seq: 0, version: 0, expiresAt: 0 };

export class CachedValues {
  readonly #rows: RowCache;
  readonly #key = new KeyBuffer();
  readonly #view = viewOf(this.#key.bytes);

  constructor(rows: RowCache) {
    this.#rows = rows;
    this.#key.length = KEY_BYTES;
  }

  /**
   * Points `out` at a cached value, which is borrowed until the next insertion. `seed` differs in a recreated workdir.
   */
  find(pointer: Uint8Array, at: number, seed: number, out: LookupResult): boolean {
    const key = this.#key;
    this.#view.setUint32(1, pointerFileNumber(pointer, at), true);
    this.#view.setUint32(5, pointerStart(pointer, at), true);
    this.#view.setUint32(9, seed, true);
    key.hash = hashEncodedKey(key.bytes, 0, KEY_BYTES);
    out.isOwned = false;
    return this.#rows.get(key, out);
  }

  /** Adds the value that the last `find` has missed. */
  add({ bytes, start, length }: LookupResult): void {
    this.#rows.put(this.#key, NO_STAMP, bytes, start, length);
  }
}
