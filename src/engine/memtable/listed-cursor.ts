/**
 * A forward cursor over a list of memtable entries, with one entry for each key. A visible entry never changes, so a
 * worker can read the listed entries while the memtable takes inserts. Reading the memtable's index would need a guard,
 * which slows the writer.
 */

import { unreachable } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes/bytes.js';
import { viewOf } from '../../base/bytes/codec.js';
import {
  entryExpiresAt,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  entryVersion,
  NO_EXPIRY,
} from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { Arena } from './arena-pool.js';

/** Plain data for a job. The memtable must stay retained until the job has ended. */
export interface ListedEntries {
  readonly data: Arena['data'];
  /** The offsets of the entries in the data arena, in key order. */
  readonly offsets: Uint32Array;
}

export class ListedCursor implements EntryCursor {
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
  readonly #view: DataView;
  readonly #offsets: Uint32Array;
  #index = 0;

  constructor({ data, offsets }: ListedEntries) {
    this.keyBytes = new Uint8Array(data, 0, data.byteLength);
    this.valueBytes = this.keyBytes;
    this.#view = viewOf(this.keyBytes);
    this.#offsets = offsets;
  }

  first(): void {
    this.#moveTo(0);
  }

  /** The search is linear, because a job lists the entries from the start of its range and seeks only once. */
  seek(key: Uint8Array, start: number, length: number): void {
    for (this.first(); this.valid; this.next()) {
      if (compareBytes(this.keyBytes, this.keyStart, this.keyLength, key, start, length) >= 0) return;
    }
  }

  next(): void {
    this.#moveTo(this.#index + 1);
  }

  nextKey(): void {
    this.next();
  }

  seekBefore(): void {
    this.prev();
  }

  last(): void {
    this.prev();
  }

  prev(): void {
    unreachable('listed cursor: it goes forward only');
  }

  close(): void {
    this.valid = false;
  }

  #moveTo(index: number): void {
    this.#index = index;
    this.valid = index < this.#offsets.length;
    if (!this.valid) return;
    const view = this.#view;
    const at = this.#offsets[index] as number;
    this.keyStart = entryKeyStart(view, at);
    this.keyLength = entryKeyLength(view, at);
    this.version = entryVersion(view, at);
    this.seq = entrySeq(view, at);
    this.kind = entryKind(view, at);
    this.expiresAt = entryExpiresAt(view, at);
    this.valueStart = entryValueStart(view, at);
    this.valueLength = entryValueLength(view, at);
  }
}
