/**
 * The index of a table in memory, with its filter unless that has been evicted. The reader and each of its cursors hold
 * a reference, and the index's buffer is reused for another table after the last release. Only cursors and
 * `RecentIndexes` may keep it beyond a single call. Cursors do not use the filter, so its buffer can be reused at any
 * time.
 */

import { assert, INVARIANTS } from '../../base/assert.js';
import type { BlockIndex } from './block-index.js';
import { FILTER_LINE_BYTES, openFilter } from './bloom.js';
import type { HeldIndex } from './table-cursor.js';

/** Provides the memory for indexes and filters. */
export interface IndexLender {
  /** Returns a buffer of at least `bytes` with arbitrary content. The caller owns it until `giveMemory`. */
  takeMemory(bytes: number): ArrayBuffer;
  /** Takes back a buffer that is no longer in use. */
  giveMemory(memory: ArrayBuffer): void;
}

const OPEN_FILTER = new Uint8Array(FILTER_LINE_BYTES + 1);
openFilter(OPEN_FILTER);

export class LoadedIndex implements HeldIndex {
  readonly blocks: BlockIndex;
  /** Unless `hasFilter` is set, this filter passes every key. */
  filter: Uint8Array = OPEN_FILTER;
  filterLines = 1;
  filterProbes = 1;
  hasFilter = false;
  readonly #memory: ArrayBuffer;
  readonly #lender: IndexLender | undefined;
  #holders = 1;

  /** `memory` holds the index, and comes from the lender if there is one. */
  constructor(blocks: BlockIndex, memory: ArrayBuffer, lender: IndexLender | undefined) {
    this.blocks = blocks;
    this.#memory = memory;
    this.#lender = lender;
  }

  get indexBytes(): number {
    return this.#memory.byteLength;
  }

  get filterBytes(): number {
    return this.hasFilter ? this.filter.buffer.byteLength : 0;
  }

  get bytes(): number {
    return this.indexBytes + this.filterBytes;
  }

  /** Copies a valid filter. */
  setFilter(payload: Uint8Array): void {
    const { length } = payload;
    const memory = this.#lender?.takeMemory(length) ?? new ArrayBuffer(length);
    const filter = new Uint8Array(memory, 0, length);
    filter.set(payload);
    this.#useFilter(filter);
  }

  dropFilter(): void {
    const memory = this.filter.buffer as ArrayBuffer;
    this.#useFilter(OPEN_FILTER);
    this.#giveBack(memory);
  }

  hold(): void {
    assert(this.#holders > 0, 'table index: held after its release');
    this.#holders++;
  }

  release(): void {
    this.#holders--;
    assert(this.#holders >= 0, 'table index: released twice');
    if (this.#holders > 0) return;
    if (this.hasFilter) this.dropFilter();
    this.#giveBack(this.#memory);
  }

  #useFilter(filter: Uint8Array): void {
    this.filter = filter;
    this.filterLines = Math.floor(filter.length / FILTER_LINE_BYTES);
    this.filterProbes = filter[filter.length - 1] as number;
    this.hasFilter = filter !== OPEN_FILTER;
  }

  #giveBack(memory: ArrayBuffer): void {
    if (INVARIANTS) new Uint8Array(memory).fill(0xdb);
    this.#lender?.giveMemory(memory);
  }
}
