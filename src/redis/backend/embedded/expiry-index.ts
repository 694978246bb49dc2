/**
 * The expiry index of one database, which keeps the key count correct as keys expire. The engine drops expired values
 * by itself. The index has one entry for each key with an expiry, ordered by time, and follows three rules:
 *
 * 1. A write over a live key leaves the count unchanged, and deletes the index entry of the old value.
 * 2. A write over an absent or expired key adds one to the count, and leaves any index entry of the old value alone.
 * 3. An entry that is due is deleted, and subtracts one from the count. Its key need not be read: by rule 1, the entry
 *    stands for a value that stayed live until it expired.
 *
 * The index changes in the same batch as the keys, so the count is exact at any point.
 */

import { SYSTEM_FAMILY } from '../../../base/arguments/families.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { AT_END, AT_GONE, AT_KEY, type KeyWalk } from '../../../engine/read/key-walk.js';
import { EMPTY_KEY, EXPIRING, expiryBound, expiryKey, expiryOfIndexKey, KEYS } from './layout.js';
import { PASSED_MAX } from './live-keys.js';
import type { PendingWrite } from './pending-write.js';
import type { PendingWrites } from './pending.js';

/**
 * The limit on the due entries that `dueCount` examines. Further expired keys count as live until they are removed, as
 * in Redis.
 */
const DUE_MAX = 10_000;

export class ExpiryIndex {
  readonly #db: number;
  readonly #onPop: (indexKey: Uint8Array) => void;
  readonly #reader: EntryReader;
  readonly #pending: PendingWrites;
  /** All entries before this key have been deleted. Scans start here to skip their tombstones. */
  #lookFrom: Uint8Array;
  /** A lower bound on the times of all entries. */
  #nextDueMs = 0;
  /** The number of expired keys that have been subtracted since the start. */
  expiredKeys = 0;

  /** `onPop` is called for each entry that is removed as due. */
  constructor(db: number, reader: EntryReader, pending: PendingWrites, onPop: (indexKey: Uint8Array) => void) {
    this.#db = db;
    this.#onPop = onPop;
    this.#reader = reader;
    this.#pending = pending;
    this.#lookFrom = expiryBound(this.#db, 0);
  }

  /** Adds the entry for a new value that expires at the future time `expiresAt`. */
  add(expiresAt: number, key: Uint8Array): void {
    this.#write(KIND_PUT, expiryKey(expiresAt, key));
    this.#pending.addCount(EXPIRING + this.#db, 1);
    if (expiresAt < this.#nextDueMs) this.#nextDueMs = expiresAt;
  }

  /** Removes the entry of a live value that is replaced or deleted before its expiry time. */
  remove(expiresAt: number, key: Uint8Array): void {
    this.#write(KIND_DELETE, expiryKey(expiresAt, key));
    this.#pending.addCount(EXPIRING + this.#db, -1);
  }

  isDue(nowMs: number): boolean {
    return this.#nextDueMs <= nowMs && this.#pending.count(EXPIRING + this.#db) > 0;
  }

  /**
   * Removes up to `max` due entries and subtracts them from the count. Returns false if there was nothing to do. The
   * changes belong to the current closure, and are rolled back with it.
   */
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
   * Returns the number of expired keys that have not been subtracted yet, without changing anything. It stops at about
   * DUE_MAX, because the command would otherwise block until all of them are counted.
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
      // An entry with a pending write has either been counted above, or has been deleted and no longer counts.
      if (pending.peek(FAMILY_SYSTEM, walk.key) === undefined) due++;
    }
    walk.close();
    return due;
  }

  /**
   * Forgets the scan position and the next due time, after a rollback has restored entries or a flush has deleted all
   * of them.
   */
  reset(): void {
    this.#lookFrom = expiryBound(this.#db, 0);
    this.#nextDueMs = 0;
  }

  #write(kind: number, key: Uint8Array): void {
    this.#pending.write(kind, FAMILY_SYSTEM, key, EMPTY_BYTES, NO_EXPIRY);
  }

  #pop(key: Uint8Array): void {
    this.expiredKeys++;
    this.#onPop(key);
    this.#write(KIND_DELETE, key);
    this.#pending.addCount(KEYS + this.#db, -1);
    this.#pending.addCount(EXPIRING + this.#db, -1);
  }

  /** Removes due entries that are stored in the database. Returns true if more of them may be left. */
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

  /** Removes entries that have become due before they were committed. */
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
    // The walk may stop early in a long run of tombstones. Its position is then still a lower bound for the next entry.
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

  /** Opens a walk over the stored entries before `end`. */
  #walk(end: Uint8Array): KeyWalk {
    return this.#reader.walk({ gte: this.#lookFrom, lt: end, columnFamily: SYSTEM_FAMILY });
  }
}

/** Returns the key of a write that adds an index entry, or undefined for any other write. */
function entryKeyOf({ kind, family, key }: PendingWrite): Uint8Array | undefined {
  return kind === KIND_PUT && family === FAMILY_SYSTEM && key !== EMPTY_KEY ? key : undefined;
}
