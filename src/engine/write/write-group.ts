/**
 * One group of a group commit (write-queue.ts). Its entries lie contiguously in one memtable's arena, after space
 * reserved for the WAL record header, and all its writers share one promise. The first write creates the group, which
 * is then written, made visible and synced as a unit.
 */

import { DEFERRED, type WriteDurability } from '../../base/arguments/checks.js';
import { RECORD_HEADER_BYTES } from '../../base/record-log/record-log.js';
import { entryBytes, entryKeyLength, entryKeyStart } from '../entry.js';
import { hashEncodedKey } from '../key.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';

/** u32 entry count before the entries of a batch record. */
export const BATCH_HEADER_BYTES = 4;

/** Is notified of every write when it gets its sequence number, in that order, even before the write is visible. */
export interface WriteTracker {
  /** Reports the entry at offset `at` of a memtable's arena. Writing it to the WAL may still fail. */
  note(view: DataView, data: Uint8Array, at: number, keyHash: number): void;
  /**
   * Reports an ingested table as a write of all keys in [lower, upper). The caller does not modify the bounds
   * afterwards.
   */
  noteRange(lower: Uint8Array, upper: Uint8Array, seq: number): void;
}

/**
 * A step of a group that others than its writers wait for. They must add no handler to the group's promise, so that the
 * failure of a write that the program has not awaited remains an unhandled rejection.
 */
class Step {
  end!: () => void;
  readonly ended: Promise<void>;

  constructor() {
    this.ended = new Promise((resolve) => (this.end = resolve));
  }
}

/** Entries that are written and acknowledged together. */
export class WriteGroup {
  readonly memtable: LoggedMemtable;
  readonly recordStart: number;
  readonly valueLogMark: number;
  /** The memtable's `separatedBytes` before this group, which is restored if the group is undone. */
  readonly separatedBefore: number;
  entries = 0;
  lastSeq = 0;
  /** The size of the record. It is set when the group becomes visible. */
  bytes = 0;
  /** True from the first write with another durability than `os` until a sync has covered the record. */
  needsSync = false;
  /** True if the group is acknowledged before its sync, which needs all of its writes to be DEFERRED. */
  isDeferred = true;
  readonly promise: Promise<void>;
  resolve!: () => void;
  #reject!: (error: unknown) => void;
  #visible: Step | undefined = undefined;
  #synced: Step | undefined = undefined;

  constructor(memtable: LoggedMemtable, valueLogMark: number) {
    this.memtable = memtable;
    this.recordStart = memtable.cursor;
    this.valueLogMark = valueLogMark;
    this.separatedBefore = memtable.separatedBytes;
    this.promise = new Promise<void>((resolve, reject) => {
      this.resolve = resolve;
      this.#reject = reject;
    });
  }

  /** Notes the durability of a caller that waits for this group. */
  require(durability: WriteDurability): void {
    if (durability !== 'os') this.needsSync = true;
    if (durability !== DEFERRED) this.isDeferred = false;
  }

  reject(error: unknown): void {
    this.#reject(error);
    this.#visible?.end();
    this.#synced?.end();
  }

  /** Resolves when this open group is visible or has failed. */
  untilVisible(): Promise<void> {
    return (this.#visible ??= new Step()).ended;
  }

  /** Resolves when this unsynced group is synced or has failed. */
  untilSynced(): Promise<void> {
    return (this.#synced ??= new Step()).ended;
  }

  markVisible(): void {
    this.#visible?.end();
  }

  markSynced(): void {
    this.#synced?.end();
  }

  /** Arena offset of its first entry; the others follow one another. */
  get firstEntryAt(): number {
    return this.recordStart + RECORD_HEADER_BYTES + BATCH_HEADER_BYTES;
  }

  /** Reports every entry to `tracker`, in sequence order. */
  noteAll(tracker: WriteTracker): void {
    const { data, view } = this.memtable;
    let at = this.firstEntryAt;
    for (let i = 0; i < this.entries; i++) {
      const hash = hashEncodedKey(data, entryKeyStart(view, at), entryKeyLength(view, at));
      tracker.note(view, data, at, hash);
      at += entryBytes(view, at);
    }
  }
}
