/**
 * One group of a group commit (write-queue.ts). Its entries lie contiguously in one memtable's arena, after space
 * reserved for the WAL record header, and all its writers share one promise. The first write creates the group, which
 * is then written, synced and made visible as a unit.
 */

import { RECORD_HEADER_BYTES } from '../../log/record-log.js';
import { entryBytes, entryKeyLength, entryKeyStart } from '../entry.js';
import { hashEncodedKey } from '../key.js';
import type { LoggedMemtable } from './logged-memtable.js';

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

/** Entries that are written and acknowledged together. */
export class WriteGroup {
  readonly memtable: LoggedMemtable;
  readonly recordStart: number;
  readonly valueLogMark: number;
  /** The memtable's `separatedBytes` before this group, which is restored if the group is undone. */
  readonly separatedBefore: number;
  entries = 0;
  lastSeq = 0;
  needsSync = false;
  readonly promise: Promise<void>;
  resolve!: () => void;
  reject!: (error: unknown) => void;
  #outcome: Promise<boolean> | undefined = undefined;

  constructor(memtable: LoggedMemtable, valueLogMark: number) {
    this.memtable = memtable;
    this.recordStart = memtable.cursor;
    this.valueLogMark = valueLogMark;
    this.separatedBefore = memtable.separatedBytes;
    this.promise = new Promise<void>((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /**
   * Resolves to true when this unsettled group succeeds, and to false when it fails. It adds no handler to `promise`,
   * so the failure of a write that the program has not awaited remains an unhandled rejection.
   */
  outcome(): Promise<boolean> {
    return (this.#outcome ??= new Promise((report) => {
      const { resolve, reject } = this;
      this.resolve = () => {
        resolve();
        report(true);
      };
      this.reject = (error) => {
        reject(error);
        report(false);
      };
    }));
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
