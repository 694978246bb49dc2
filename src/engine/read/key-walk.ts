/**
 * A walk over the keys of a range as of one moment, in bounded steps: for layers of ours that serve others
 * between them. Where very many keys were deleted, an iterator looks at all of them before it comes to the next one that
 * is there; a walk stops on the way and tells where.
 *
 * Reads no values. Holds what it reads until `close`.
 */
import type { VisibleCursor } from '../iterators/visible.js';
import { decodeUserKey, userKeyLength } from '../key.js';
import type { Hold } from './read-view.js';

/** What a step came to. */
export const AT_KEY = 0;
/** `key` is gone, and so is everything between it and the key before. */
export const AT_GONE = 1;
export const AT_END = 2;

export class KeyWalk {
  readonly #cursor: VisibleCursor;
  readonly #hold: Hold;
  #hasBegun: boolean;

  /** Made by `EntryReader.walk()`. */
  constructor(cursor: VisibleCursor, hold: Hold) {
    this.#cursor = cursor;
    this.#hold = hold;
    this.#hasBegun = false;
  }

  /** To the next key, past up to `goneMax` that are gone. @throws CorruptionError, IoError, ClosedError */
  step(goneMax: number): typeof AT_KEY | typeof AT_GONE | typeof AT_END {
    if (this.#hold.isReleased) throw this.#hold.refusal('walk on');
    const cursor = this.#cursor;
    cursor.goneMax = goneMax;
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      cursor.first();
    } else if (cursor.isAtGone) cursor.goOn();
    else if (cursor.valid) cursor.next();
    if (cursor.valid) return AT_KEY;
    return cursor.isAtGone ? AT_GONE : AT_END;
  }

  /** Where it stands, owned by the caller. Requires that it is not at the end. */
  get key(): Uint8Array {
    const { keyBytes, keyStart, keyLength } = this.#cursor;
    const key = new Uint8Array(userKeyLength(keyBytes, keyStart, keyLength));
    decodeUserKey(keyBytes, keyStart, keyLength, key, 0);
    return key;
  }

  /** Of the key that it stands on: wall milliseconds, or NO_EXPIRY. */
  get expiresAt(): number {
    return this.#cursor.expiresAt;
  }

  /** Idempotent. */
  close(): void {
    this.#hold.release();
  }
}
