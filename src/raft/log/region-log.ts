/**
 * The raft log of one region, as the consensus core reads it: where each entry lies, and the newest entries themselves.
 * Owned by raft-log-store.ts, which writes the records; an entry whose data is not in memory any more is read back from
 * its record, and checked.
 *
 * Invariant: #slots[i] is the entry with index offset + 1 + i.
 */

import { RaftError } from '../../base/errors.js';
import {
  ConfState,
  Entry,
  type Entries,
  type EntryType,
  HardState,
  NO_DATA,
  type RaftStorage,
  type Snapshot,
} from '../core/index.js';

/** The location of a record in a segment, with what is needed to verify it when it is read back. */
export interface RecordPlace {
  segment: SegmentUse;
  start: number;
  payloadLength: number;
  /** Chain value before it. */
  chain: number;
}

/** How much of a segment is still needed. */
export interface SegmentUse {
  readonly fileNumber: number;
  /** The number of live entries that only this segment holds. */
  entries: number;
  entryBytes: number;
}

/**
 * The heap that an entry takes until it is truncated, rounded up: its Slot (80 bytes), the RecordPlace if its record
 * holds no other entry (56), their boxed numbers, and its element of the array of slots.
 */
export const SLOT_BYTES = 200;

export interface Slot {
  readonly type: EntryType;
  readonly term: number;
  readonly dataLength: number;
  /** NO_DATA, which is not the same as no bytes. */
  readonly hasNoData: boolean;
  /** Offset of the data in its file. */
  dataStart: number;
  place: RecordPlace;
  /** undefined: only on disk. */
  entry: Entry | undefined;
}

export interface FoundSlot {
  readonly slot: Slot;
  readonly entry: Entry;
}

export class RegionLog implements RaftStorage {
  readonly regionId: number;
  hardState = new HardState(0, 0, 0);
  /** Set before the replica is built. */
  confState = new ConfState();
  /** Called when a follower needs entries that were truncated. */
  snapshotSource: (to: number) => Snapshot | undefined = () => undefined;
  #offset = 0;
  #offsetTerm = 0;
  #slots: Slot[] = [];
  /** Slots before it have their entry only on disk. */
  #cachedFrom = 0;
  /** The bytes of entry data that are cached in memory. */
  cachedBytes = 0;
  /** The number of entries that are cached in memory. */
  cachedEntries = 0;
  /** The bytes of data in all entries. */
  dataBytes = 0;
  readonly #read: (slot: Slot) => Uint8Array;

  constructor(regionId: number, read: (slot: Slot) => Uint8Array) {
    this.regionId = regionId;
    this.#read = read;
  }

  initialState(): { hardState: HardState; confState: ConfState } {
    return { hardState: this.hardState, confState: this.confState };
  }

  entries(lo: number, hi: number, bytesMax: number): Entry[] {
    if (lo <= this.#offset) throw compacted();
    if (hi > this.lastIndex() + 1) throw unavailable();
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = lo; index < hi; index++) {
      const slot = this.#slots[index - this.#offset - 1] as Slot;
      bytes += slot.dataLength + ENTRY_OVERHEAD_BYTES;
      if (found.length > 0 && bytes > bytesMax) break;
      found.push(this.#entryOf(slot, index));
    }
    return found;
  }

  term(index: number): number {
    if (index === this.#offset) return this.#offsetTerm;
    if (index < this.#offset) throw compacted();
    const slot = this.#slots[index - this.#offset - 1];
    if (slot === undefined) throw unavailable();
    return slot.term;
  }

  lastIndex(): number {
    return this.#offset + this.#slots.length;
  }

  firstIndex(): number {
    return this.#offset + 1;
  }

  snapshot(to = 0): Snapshot | undefined {
    return this.snapshotSource(to);
  }

  /** The entry before the first one that is there. */
  get offset(): number {
    return this.#offset;
  }

  get offsetTerm(): number {
    return this.#offsetTerm;
  }

  /** The number of entries. */
  get length(): number {
    return this.#slots.length;
  }

  /** True if the entry at `index` has `term`. The entry just before the first one counts too. */
  matches(index: number, term: number): boolean {
    return index >= this.#offset && index <= this.lastIndex() && this.term(index) === term;
  }

  /**
   * Returns the last index of the longest prefix that fits in `bytes`, if each entry counts `overheadBytes` beside its
   * data.
   */
  indexWithin(bytes: number, overheadBytes = 0): number {
    let left = bytes;
    let at = 0;
    for (; at < this.#slots.length; at++) {
      left -= (this.#slots[at] as Slot).dataLength + overheadBytes;
      if (left < 0) break;
    }
    return this.#offset + at;
  }

  /** Adopts the state that the replay found. */
  restore(offset: number, offsetTerm: number, hardState: HardState, slots: readonly Slot[]): void {
    this.#offset = offset;
    this.#offsetTerm = offsetTerm;
    this.hardState = hardState;
    this.#slots = [...slots];
    this.#cachedFrom = slots.length;
    for (const slot of slots) {
      use(slot, 1);
      this.dataBytes += slot.dataLength;
    }
  }

  /**
   * Appends; what was there from the first index on is replaced. Returns where the entries lie, to be filled
   * in. @throws RaftError
   */
  append(entries: Entries, place: RecordPlace): readonly Slot[] {
    const first = entries[0];
    if (first === undefined) return [];
    const at = first.index - this.#offset - 1;
    if (at > this.#slots.length) {
      throw new RaftError('failed', `region ${this.regionId}: entries begin behind the log`);
    }
    const skip = Math.max(0, -at);
    this.#cut(Math.max(0, at));
    const added = entries.slice(skip).map((entry) => slotOf(entry, place));
    for (const slot of added) {
      this.#slots.push(slot);
      use(slot, 1);
      this.#countCached(slot, 1);
      this.dataBytes += slot.dataLength;
    }
    return added;
  }

  /** Forgets the entries up to and with `index`. */
  truncate(index: number, term: number): void {
    if (index <= this.#offset) return;
    const count = Math.min(index - this.#offset, this.#slots.length);
    for (const slot of this.#slots.splice(0, count)) this.#release(slot);
    this.#cachedFrom = Math.max(0, this.#cachedFrom - count);
    this.#offset = index;
    this.#offsetTerm = term;
  }

  /** Discards all entries and restarts the log after `index`. */
  reset(index: number, term: number): void {
    this.#cut(0);
    this.#offset = index;
    this.#offsetTerm = term;
  }

  /**
   * Returns the entries stored in `segment` and loads them into memory, because they are about to be rewritten
   * elsewhere.
   */
  slotsIn(segment: SegmentUse, bytesMax: number): FoundSlot[] {
    const found: FoundSlot[] = [];
    let bytes = 0;
    this.#slots.forEach((slot, i) => {
      if (slot.place.segment !== segment || bytes >= bytesMax) return;
      bytes += slot.dataLength;
      const entry = this.#entryOf(slot, this.#offset + 1 + i);
      found.push({ slot, entry });
      if (slot.entry !== undefined) return;
      slot.entry = entry;
      this.#countCached(slot, 1);
      this.#cachedFrom = Math.min(this.#cachedFrom, i);
    });
    return found;
  }

  /** Evicts the older half of the cached entries. Requires that all entries are written. */
  evictHalf(): void {
    const half = Math.ceil((this.#slots.length - this.#cachedFrom) / 2);
    this.evictThrough(this.#offset + this.#cachedFrom + half);
  }

  /** Evicts the cached entries up to and including `index`. Requires that they are written. */
  evictThrough(index: number): void {
    const end = Math.min(this.#slots.length, index - this.#offset);
    for (; this.#cachedFrom < end; this.#cachedFrom++) {
      const slot = this.#slots[this.#cachedFrom] as Slot;
      if (slot.entry === undefined) continue;
      slot.entry = undefined;
      this.#countCached(slot, -1);
    }
  }

  #entryOf(slot: Slot, index: number): Entry {
    if (slot.entry !== undefined) return slot.entry;
    return new Entry(slot.type, slot.term, index, slot.hasNoData ? NO_DATA : this.#read(slot));
  }

  /** Drops slots from `at` on. */
  #cut(at: number): void {
    for (const slot of this.#slots.splice(at)) this.#release(slot);
    this.#cachedFrom = Math.min(this.#cachedFrom, at);
  }

  #release(slot: Slot): void {
    use(slot, -1);
    this.dataBytes -= slot.dataLength;
    if (slot.entry !== undefined) this.#countCached(slot, -1);
  }

  #countCached({ dataLength }: Slot, sign: 1 | -1): void {
    this.cachedBytes += sign * dataLength;
    this.cachedEntries += sign;
  }
}

/** The approximate encoded size of an entry's type, term and length. */
const ENTRY_OVERHEAD_BYTES = 12;

function slotOf(entry: Entry, place: RecordPlace): Slot {
  return {
    type: entry.type,
    term: entry.term,
    dataLength: entry.data.length,
    hasNoData: entry.data === NO_DATA,
    dataStart: 0,
    place,
    entry,
  };
}

/** Counts an entry in or out of its segment. */
export function use({ place, dataLength }: Slot, sign: 1 | -1): void {
  place.segment.entries += sign;
  place.segment.entryBytes += sign * dataLength;
}

function compacted(): RaftError {
  return new RaftError('compacted', 'requested index is unavailable due to compaction');
}

function unavailable(): RaftError {
  return new RaftError('unavailable', 'requested entry at index is unavailable');
}
