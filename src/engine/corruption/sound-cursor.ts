/**
 * Adapts the readable entries of a table (sound-entries.ts) as a merge source. It supports one forward pass and skips
 * corrupt blocks.
 */

import { unreachable } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { NO_EXPIRY } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';

export class SoundCursor implements EntryCursor {
  valid = false;
  keyBytes = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = NO_EXPIRY;
  valueBytes = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;
  /** The level of the table. */
  readonly level: number;
  readonly #entries: Generator<EntryCursor, void, void>;

  constructor(entries: Generator<EntryCursor, void, void>, level: number) {
    this.level = level;
    this.#entries = entries;
  }

  first(): void {
    this.next();
  }

  next(): void {
    const { value: entry } = this.#entries.next();
    this.valid = entry !== undefined;
    if (entry === undefined) return;
    this.keyBytes = entry.keyBytes;
    this.keyStart = entry.keyStart;
    this.keyLength = entry.keyLength;
    this.version = entry.version;
    this.seq = entry.seq;
    this.kind = entry.kind;
    this.expiresAt = entry.expiresAt;
    this.valueBytes = entry.valueBytes;
    this.valueStart = entry.valueStart;
    this.valueLength = entry.valueLength;
  }

  close(): void {
    this.valid = false;
    this.#entries.return();
  }

  nextKey = unreachableMove;
  seek = unreachableMove;
  seekBefore = unreachableMove;
  last = unreachableMove;
  prev = unreachableMove;
}

function unreachableMove(): never {
  return unreachable('sound cursor: it only moves forward, entry by entry');
}
