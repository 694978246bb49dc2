/**
 * Forgetting the expired keys of one database. The engine drops an expired value by itself; what is left to do is the count of keys. For
 * every key that expires the index has an entry, ordered by time:
 *
 *   1. A write over a live key changes no count; the entry of the old value's expiry is deleted with it.
 *   2. A write over an absent or expired key counts one more, and leaves the old value's entry alone, if there is one.
 *   3. An entry whose time has come is deleted, and counts one less. Its key need not be looked at: by 1 it stands
 *      for a value that was live to the end.
 *
 * All of it happens in the batches of the changes themselves, so that the count is exact at any moment.
 */
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../../engine/entry.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { AT_END, AT_GONE, AT_KEY, type KeyWalk } from '../../../engine/read/key-walk.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import { SYSTEM_FAMILY } from '../../../engine/requests.js';
import { EMPTY_KEY, EXPIRING, expiryBound, expiryKey, expiryOfIndexKey, KEYS } from './layout.js';
import { PASSED_MAX } from './live-keys.js';
import { NOTHING } from './operations.js';
import type { PendingWrites } from './pending.js';
import type { PendingWrite } from './pending-write.js';

/** Beyond, expired keys count as there until they are counted out, as all do in Redis. */
const DUE_MAX = 10_000;

export class ExpiryIndex {
  readonly #db: number;
  readonly #onPop: (indexKey: Uint8Array) => void;
  readonly #reader: EntryReader;
  readonly #pending: PendingWrites;
  /** Every entry before this key has been deleted: where to look, past their tombstones. */
  #lookFrom: Uint8Array;
  /** No entry has an earlier time. */
  #nextDueMs: number;
  /** Keys counted out since the start. */
  expiredKeys: number;

  /** `onPop` is told of each entry that is counted out. */
  constructor(
    db: number,
    reader: EntryReader,
    pending: PendingWrites,
    onPop: (indexKey: Uint8Array) => void,
  ) {
    this.#db = db;
    this.#onPop = onPop;
    this.#reader = reader;
    this.#pending = pending;
    this.#lookFrom = expiryBound(this.#db, 0);
    this.#nextDueMs = 0;
    this.expiredKeys = 0;
  }

  /** The key gets a value that is gone at `expiresAt`, which is to come. */
  add(expiresAt: number, key: Uint8Array): void {
    this.#write(KIND_PUT, expiryKey(expiresAt, key));
    this.#pending.addCount(EXPIRING + this.#db, 1);
    if (expiresAt < this.#nextDueMs) this.#nextDueMs = expiresAt;
  }

  /** The live value that is gone at `expiresAt` is replaced or deleted before. */
  remove(expiresAt: number, key: Uint8Array): void {
    this.#write(KIND_DELETE, expiryKey(expiresAt, key));
    this.#pending.addCount(EXPIRING + this.#db, -1);
  }

  isDue(nowMs: number): boolean {
    return this.#nextDueMs <= nowMs && this.#pending.count(EXPIRING + this.#db) > 0;
  }

  /** Counts up to `max` expired keys out; false when there was nothing to do. Changes of the current body, and its to take back. */
  popDue(nowMs: number, max: number): boolean {
    if (!this.isDue(nowMs)) return false;
    const before = this.expiredKeys;
    const isMore = this.#popStored(nowMs, max);
    this.#popPending(nowMs);
    if (isMore) return true;
    this.#lookFrom = expiryBound(this.#db, nowMs + 1);
    this.#nextDueMs = Math.min(this.#nextStoredMs(), this.#nextPendingMs());
    return this.expiredKeys > before;
  }

  /**
   * Keys that have expired and are not counted out yet, up to DUE_MAX or somewhat more: whoever asks would have to wait
   * until all are told. Changes nothing.
   */
  dueCount(nowMs: number): number {
    if (!this.isDue(nowMs)) return 0;
    const pending = this.#pending;
    let due = 0;
    for (const write of pending.newest(this.#db).values()) {
      const key = entryKeyOf(write);
      if (key !== undefined && expiryOfIndexKey(key) <= nowMs) due++;
    }
    if (pending.isCleared(this.#db)) return due;
    const walk = this.#walk(expiryBound(this.#db, nowMs + 1));
    while (due < DUE_MAX && walk.step(PASSED_MAX) === AT_KEY) {
      // What is written in memory was counted there, or is deleted and no longer counted.
      if (pending.peek(FAMILY_SYSTEM, walk.key) === undefined) due++;
    }
    walk.close();
    return due;
  }

  /** What was deleted is there again, or everything is gone: look from the beginning. */
  reset(): void {
    this.#lookFrom = expiryBound(this.#db, 0);
    this.#nextDueMs = 0;
  }

  #write(kind: number, key: Uint8Array): void {
    this.#pending.write(kind, FAMILY_SYSTEM, key, NOTHING, NO_EXPIRY);
  }

  #pop(key: Uint8Array): void {
    this.expiredKeys++;
    this.#onPop(key);
    this.#write(KIND_DELETE, key);
    this.#pending.addCount(KEYS + this.#db, -1);
    this.#pending.addCount(EXPIRING + this.#db, -1);
  }

  /** False when it has come to the end of what is due. */
  #popStored(nowMs: number, max: number): boolean {
    const pending = this.#pending;
    if (pending.isCleared(this.#db)) return false;
    const walk = this.#walk(expiryBound(this.#db, nowMs + 1));
    let popped = 0;
    let step = walk.step(PASSED_MAX);
    for (; step === AT_KEY && popped < max; step = walk.step(PASSED_MAX)) {
      const { key } = walk;
      if (pending.find(FAMILY_SYSTEM, key)?.kind === KIND_DELETE) continue;
      this.#pop(key);
      this.#lookFrom = key;
      popped++;
    }
    if (step === AT_GONE) this.#lookFrom = walk.key;
    walk.close();
    return step !== AT_END;
  }

  /** Entries that are due before they have reached the database. */
  #popPending(nowMs: number): void {
    const due: Uint8Array[] = [];
    for (const write of this.#pending.newest(this.#db).values()) {
      const key = entryKeyOf(write);
      if (key !== undefined && expiryOfIndexKey(key) <= nowMs) due.push(key);
    }
    for (const key of due) this.#pop(key);
  }

  #nextStoredMs(): number {
    if (this.#pending.isCleared(this.#db)) return Infinity;
    const walk = this.#walk(expiryBound(this.#db + 1, 0));
    // Where very many are gone, the next one comes later than where it stops.
    const dueMs = walk.step(PASSED_MAX) === AT_END ? Infinity : expiryOfIndexKey(walk.key);
    walk.close();
    return dueMs;
  }

  #nextPendingMs(): number {
    let nextMs = Infinity;
    for (const write of this.#pending.newest(this.#db).values()) {
      const key = entryKeyOf(write);
      if (key !== undefined) nextMs = Math.min(nextMs, expiryOfIndexKey(key));
    }
    return nextMs;
  }

  /** Entries before `end`. */
  #walk(end: Uint8Array): KeyWalk {
    return this.#reader.walk({ gte: this.#lookFrom, lt: end, columnFamily: SYSTEM_FAMILY });
  }
}

/** The key of an index entry that is written; undefined for any other write. */
function entryKeyOf({ kind, family, key }: PendingWrite): Uint8Array | undefined {
  return kind === KIND_PUT && family === FAMILY_SYSTEM && key !== EMPTY_KEY ? key : undefined;
}
