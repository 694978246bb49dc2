/**
 * The cursor of iterators and transactions, whose direction is not known in advance. It uses the flat cursor until the
 * first backward move, and the general cursor from then on. Each is opened by the first move that needs it.
 */

import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { settleLayout } from '../../base/object-layout.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { ReadState } from '../read-state/read-view.js';
import type { RowQuery } from '../tree/flat-cursor.js';
import { openFlat, openVisible } from './open-visible.js';

export class TurningCursor implements EntryCursor {
  valid = false;
  keyBytes = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = 0;
  valueBytes = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;

  readonly #state: ReadState;
  readonly #query: RowQuery;
  #cursor: EntryCursor | undefined = undefined;
  #isGeneral = false;
  #isClosed = false;

  /** The caller must retain `state` while it uses the cursor. */
  constructor(state: ReadState, query: RowQuery) {
    this.#state = state;
    this.#query = query;
    settleLayout(TurningCursor, state, query);
  }

  first(): void {
    const cursor = this.#forward();
    cursor.first();
    this.#show(cursor);
  }

  seek(key: Uint8Array, start: number, length: number): void {
    const cursor = this.#forward();
    cursor.seek(key, start, length);
    this.#show(cursor);
  }

  next(): void {
    const cursor = this.#forward();
    cursor.next();
    this.#show(cursor);
  }

  /** One entry per key is shown, so this is `next`. */
  nextKey(): void {
    this.next();
  }

  last(): void {
    const cursor = this.#backward();
    cursor.last();
    this.#show(cursor);
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    const cursor = this.#backward();
    cursor.seekBefore(key, start, length);
    this.#show(cursor);
  }

  prev(): void {
    assert(this.valid, 'turning cursor: prev needs a current row');
    if (!this.#isGeneral) {
      // The key outlives the flat cursor, because it does not lie in a window.
      this.seekBefore(this.keyBytes, this.keyStart, this.keyLength);
      return;
    }
    const cursor = this.#backward();
    cursor.prev();
    this.#show(cursor);
  }

  close(): void {
    this.valid = false;
    this.#isClosed = true;
    this.#cursor?.close();
  }

  /** Begins a forward move. The cursor stays invalid if the move throws. */
  #forward(): EntryCursor {
    assert(!this.#isClosed, 'turning cursor: used after close');
    this.valid = false;
    return (this.#cursor ??= openFlat(this.#state, this.#query));
  }

  /** Begins a backward move. The cursor stays invalid if the move throws. */
  #backward(): EntryCursor {
    assert(!this.#isClosed, 'turning cursor: used after close');
    this.valid = false;
    if (!this.#isGeneral) {
      const general = openVisible(this.#state, this.#query);
      this.#cursor?.close();
      this.#cursor = general;
      this.#isGeneral = true;
    }
    return this.#cursor as EntryCursor;
  }

  #show(cursor: EntryCursor): void {
    this.valid = cursor.valid;
    this.keyBytes = cursor.keyBytes;
    this.keyStart = cursor.keyStart;
    this.keyLength = cursor.keyLength;
    this.version = cursor.version;
    this.seq = cursor.seq;
    this.kind = cursor.kind;
    this.expiresAt = cursor.expiresAt;
    this.valueBytes = cursor.valueBytes;
    this.valueStart = cursor.valueStart;
    this.valueLength = cursor.valueLength;
  }
}
