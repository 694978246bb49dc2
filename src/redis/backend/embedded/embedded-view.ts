/**
 * The view through which command closures read and write an embedded database: the stored rows, overlaid with the
 * pending changes. One instance serves all commands in turn. Its writes also maintain the key counts, the expiry index
 * and the WATCH stamps.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import type { Random } from '../../../base/env.js';
import { VALUE_BYTES_MAX } from '../../../base/limits.js';
import type { Db } from '../../../engine/db.js';
import { KIND_DELETE, KIND_PUT } from '../../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import {
  COUNT_NONE,
  COUNT_VALUES,
  type Counting,
  type FoundBytes,
  type KeyspaceView,
  type Lookups,
  NO_EXPIRY,
  PassedKeys,
  type Snapshot,
  type StoredValue,
  UNSETTLED,
  watchName,
} from '../../backend.js';
import { BorrowedBytes, RedisError } from '../../protocol/reply.js';
import { HEAD_BYTES_MAX, HEAD_BYTES_MIN, isHead, isHeadWith } from '../../rows/head.js';
import { PageCache } from '../../rows/page-cache.js';
import { checkRowKey, databaseOf, exclusiveSpansOf, type RowSpan } from '../../rows/row-keys.js';
import type { ScanCursors } from '../../scan-cursors.js';
import { familyOfRow, storedKeyOfRow } from '../local-rows.js';
import { countCheck, countRead, EXPIRES_AT_MAX, isLive } from '../view-rules.js';
import type { ExpiryIndex } from './expiry-index.js';
import { KnownKeys } from './known-keys.js';
import { LARGE_BYTES_MIN, LargeValues } from './large-values.js';
import { EXPIRING, familyOfKey, KEYS, rangeOfSpan, storedKey } from './layout.js';
import { liveKeysAfter, PASSED_MAX } from './live-keys.js';
import type { PendingWrite } from './pending-write.js';
import type { PendingWrites } from './pending.js';
import { randomLiveKey } from './random-key.js';
import type { WatchedKeys } from './watched-keys.js';

/** Stands in for the expiry time of a key that does not exist. */
const ABSENT = -1;
/**
 * A flush deletes up to this many keys individually, because a range tombstone would slow down every read for a while.
 */
const CLEAR_ONE_BY_ONE_MAX = 1000;
const TOO_LONG = new RedisError('ERR string exceeds maximum allowed size (proto-max-bulk-len)');

export interface ViewParts {
  readonly db: Db;
  readonly reader: EntryReader;
  readonly pending: PendingWrites;
  /** The expiry index of each database. */
  readonly expiry: readonly ExpiryIndex[];
  readonly random: Random;
  readonly watched: WatchedKeys;
  readonly cursors: ScanCursors;
  readonly snapshot: () => Snapshot;
}

class LiveValue implements StoredValue {
  constructor(
    readonly bytes: Uint8Array,
    readonly expiresAt: number,
  ) {}
}

export class EmbeddedView implements KeyspaceView {
  nowMs = 0;
  counting: Counting = COUNT_NONE;
  readonly isExclusive = true;
  /** The counter behind `Backend.clears`. */
  clears = 0;
  readonly lookups: Lookups = { hits: 0, misses: 0 };
  readonly pages = new PageCache();
  readonly cursors: ScanCursors;
  readonly snapshot: () => Snapshot;
  /** The reused result of `borrow`. */
  readonly #borrowed = new BorrowedBytes();
  readonly #db: Db;
  readonly #reader: EntryReader;
  readonly #pending: PendingWrites;
  readonly #expiry: readonly ExpiryIndex[];
  readonly #random: Random;
  readonly #watched: WatchedKeys;
  readonly #known = new KnownKeys();
  readonly #large = new LargeValues();
  /**
   * The key that this closure has read last, and its expiry time or ABSENT. A write of that key needs no second lookup.
   */
  #seenKey: Uint8Array | undefined = undefined;
  #seenExpiresAt: number = ABSENT;
  /** The key that this closure has hashed last. Most writes follow a read of the same key. */
  #hashedKey: Uint8Array | undefined = undefined;
  #hash = 0;

  constructor(parts: ViewParts) {
    this.cursors = parts.cursors;
    this.snapshot = parts.snapshot;
    this.#db = parts.db;
    this.#reader = parts.reader;
    this.#pending = parts.pending;
    this.#expiry = parts.expiry;
    this.#random = parts.random;
    this.#watched = parts.watched;
  }

  /** Must be called before each closure. */
  begin(nowMs: number): void {
    this.nowMs = nowMs;
    this.#seenKey = undefined;
    this.#hashedKey = undefined;
  }

  #hashOf(key: Uint8Array): number {
    if (key !== this.#hashedKey) {
      this.#hashedKey = key;
      this.#hash = this.#pending.hashOf(storedKey(key));
    }
    return this.#hash;
  }

  #pendingWrite(key: Uint8Array): PendingWrite | undefined {
    if (this.#pending.isEmpty) return undefined;
    return this.#pending.find(familyOfKey(key), storedKey(key), this.#hashOf(key));
  }

  /** Drops the cached knowledge about keys and pages, because the changes that it was based on have been undone. */
  forget(): void {
    this.#known.clear();
    this.pages.clear();
  }

  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#get(key);
    countRead(this.lookups, this.counting, value !== undefined);
    return value;
  }

  #get(key: Uint8Array): StoredValue | undefined {
    checkRowKey(key);
    let value: StoredValue | undefined;
    const write = this.#pendingWrite(key);
    if (write !== undefined) {
      write.isFresh = false;
      value =
        write.kind === KIND_PUT && isLive(write.expiresAt, this.nowMs)
          ? new LiveValue(write.value, write.expiresAt)
          : undefined;
    } else {
      value = this.#large.isEmpty ? this.#stored(key) : this.#storedOrLarge(key);
    }
    this.#seenKey = key;
    this.#seenExpiresAt = value === undefined ? ABSENT : value.expiresAt;
    return value;
  }

  #stored(key: Uint8Array): StoredValue | undefined {
    const reader = this.#reader;
    const bytes = this.#read(familyOfKey(key), storedKey(key));
    if (bytes === undefined) return undefined;
    if (bytes.length >= LARGE_BYTES_MIN) this.#large.keep(watchName(key), reader.seq, bytes);
    return new LiveValue(bytes, reader.expiresAt);
  }

  /**
   * Reads a value into pooled memory. The engine's `get` allocates a buffer per value, which costs more than the
   * lookup.
   */
  #read(family: number, key: Uint8Array): Uint8Array | undefined {
    const found = this.#reader.borrow(family, key, this.nowMs);
    if (found === undefined) return undefined;
    return found.isOwned ? found.bytes : pooledCopy(found.bytes, found.start, found.length);
  }

  /** Like `#stored`, but takes a large value from the cache if it is current. */
  #storedOrLarge(key: Uint8Array): StoredValue | undefined {
    const name = watchName(key);
    if (!this.#large.has(name)) return this.#stored(key);
    const reader = this.#reader;
    if (!reader.has(familyOfKey(key), storedKey(key), this.nowMs)) return undefined;
    const bytes = this.#large.find(name, reader.seq);
    return bytes === undefined ? this.#stored(key) : new LiveValue(bytes, reader.expiresAt);
  }

  /** Caches a large value. It must have been committed just now, so that it is the newest entry of its key. */
  keepLarge({ family, key, name, value }: PendingWrite, nowMs: number): void {
    if (this.#reader.has(family, key, nowMs)) this.#large.keep(name, this.#reader.seq, value);
  }

  borrow(key: Uint8Array): Uint8Array | BorrowedBytes | undefined {
    // Pending changes and the empty key are rare, so they take the ordinary path.
    if (!this.#pending.isEmpty || key.length === 0) return this.get(key)?.bytes;
    checkRowKey(key);
    const found = this.#reader.borrow(FAMILY_DEFAULT, key, this.nowMs);
    countRead(this.lookups, this.counting, found !== undefined);
    if (found === undefined) return undefined;
    if (found.isOwned) return found.bytes;
    const borrowed = this.#borrowed;
    borrowed.bytes = found.bytes;
    borrowed.start = found.start;
    borrowed.length = found.length;
    return borrowed;
  }

  /** Implements `Backend.find`, the fast path of GET that needs no closure. */
  find(bytes: Uint8Array, start: number, length: number, nowMs: number): FoundBytes | typeof UNSETTLED | undefined {
    const found = this.#reader.borrowPart(FAMILY_DEFAULT, bytes, start, length, nowMs);
    if (found !== undefined && isHead(found.bytes, found.start, found.length)) return UNSETTLED;
    countRead(this.lookups, COUNT_VALUES, found !== undefined);
    return found;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    checkRowKey(key);
    const family = familyOfKey(key);
    const reader = this.#reader;
    let value: StoredValue | undefined;
    if (this.#pendingWrite(key) !== undefined) {
      value = this.#get(key);
    } else if (reader.has(family, storedKey(key), this.nowMs)) {
      const { valueBytes, expiresAt } = reader;
      const mayBeHead = valueBytes >= HEAD_BYTES_MIN && valueBytes <= HEAD_BYTES_MAX;
      value = mayBeHead ? this.#stored(key) : new LiveValue(EMPTY_BYTES, expiresAt);
    }
    this.#seenKey = key;
    this.#seenExpiresAt = value === undefined ? ABSENT : value.expiresAt;
    countCheck(this.lookups, this.counting, value !== undefined);
    return value;
  }

  valueBytes(key: Uint8Array): number {
    if (this.#pendingWrite(key) !== undefined) return this.#get(key)?.bytes.length ?? 0;
    const reader = this.#reader;
    return reader.has(familyOfKey(key), storedKey(key), this.nowMs) ? reader.valueBytes : 0;
  }

  has(key: Uint8Array): boolean {
    checkRowKey(key);
    const isThere = this.#expiryOf(key) !== ABSENT;
    countCheck(this.lookups, this.counting, isThere);
    return isThere;
  }

  setFresh(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    this.set(key, value, expiresAt);
    const write = this.#pending.peek(familyOfKey(key), storedKey(key));
    if (write !== undefined) write.isFresh = true;
  }

  alterByte(key: Uint8Array, at: number, mask: number, isOn: boolean): number | undefined {
    const pending = this.#pending;
    if (pending.isEmpty) return undefined;
    const write = pending.find(familyOfKey(key), storedKey(key));
    if (write === undefined || write.kind !== KIND_PUT || at >= write.value.length) return undefined;
    if (!isLive(write.expiresAt, this.nowMs)) return undefined;
    const before = write.value[at] as number;
    const after = isOn ? before | mask : before & ~mask;
    if (isHeadWith(write.value, at, after)) return undefined;
    if (after === before) return before;
    if (!pending.alterByte(write, at, after)) return undefined;
    this.#changed(key, write.expiresAt);
    return before;
  }

  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    checkRowKey(key);
    if (value.length > VALUE_BYTES_MAX) throw TOO_LONG;
    if (!isLive(expiresAt, this.nowMs)) {
      this.delete(key);
      return;
    }
    const own = storedKey(key);
    const hash = this.#hashOf(key);
    const wasRead = this.#seenKey === key;
    const isKnown = !wasRead && this.#known.has(key, hash);
    const before = isKnown ? NO_EXPIRY : this.#expiryOf(key);
    const after = Math.min(expiresAt, EXPIRES_AT_MAX);
    this.#pending.write(KIND_PUT, familyOfKey(key), own, value, after, hash);
    const db = databaseOf(key);
    if (before === ABSENT) this.#pending.addCount(KEYS + db, 1);
    else if (before !== NO_EXPIRY && before !== after) this.#indexOf(db).remove(before, key);
    if (after !== NO_EXPIRY && before !== after) this.#indexOf(db).add(after, key);
    if (after !== NO_EXPIRY) this.#known.remove(key, hash);
    else if (!isKnown && !wasRead) this.#known.add(key, hash);
    this.#changed(key, after);
  }

  delete(key: Uint8Array): boolean {
    checkRowKey(key);
    const own = storedKey(key);
    const hash = this.#hashOf(key);
    const before = this.#expiryOf(key);
    if (before === ABSENT) return false;
    this.#pending.write(KIND_DELETE, familyOfKey(key), own, EMPTY_BYTES, NO_EXPIRY, hash);
    const db = databaseOf(key);
    this.#pending.addCount(KEYS + db, -1);
    this.#known.remove(key, hash);
    if (before !== NO_EXPIRY) this.#indexOf(db).remove(before, key);
    this.#changed(key, NO_EXPIRY);
    return true;
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    const family = familyOfRow(key);
    const stored = storedKeyOfRow(key, family);
    const write = this.#pending.isEmpty ? undefined : this.#pending.find(family, stored);
    if (write === undefined) return this.#read(family, stored);
    return write.kind === KIND_PUT ? write.value : undefined;
  }

  putRow(key: Uint8Array, value: Uint8Array): void {
    if (value.length > VALUE_BYTES_MAX) throw TOO_LONG;
    const family = familyOfRow(key);
    this.#pending.write(KIND_PUT, family, storedKeyOfRow(key, family), value, NO_EXPIRY);
  }

  deleteRow(key: Uint8Array): void {
    const family = key.length === 0 ? familyOfKey(key) : familyOfRow(key);
    const stored = key.length === 0 ? storedKey(key) : storedKeyOfRow(key, family);
    this.#pending.write(KIND_DELETE, family, stored, EMPTY_BYTES, NO_EXPIRY);
  }

  random(): number {
    return this.#random.u32() / 2 ** 32;
  }

  #indexOf(db: number): ExpiryIndex {
    return this.#expiry[db] as ExpiryIndex;
  }

  size(db: number): number {
    this.#pending.meetAll();
    return this.#pending.count(KEYS + db) - this.#indexOf(db).dueCount(this.nowMs);
  }

  expiring(db: number): number {
    return this.#pending.count(EXPIRING + db) - this.#indexOf(db).dueCount(this.nowMs);
  }

  keysAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array> {
    this.#pending.meetAll();
    // Without a limit on skipped keys, the iterator never yields PassedKeys.
    return this.#steps(db, after, Infinity) as Iterable<Uint8Array>;
  }

  stepsAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array | PassedKeys> {
    this.#pending.meetAll();
    return this.#steps(db, after, PASSED_MAX);
  }

  #steps(db: number, after: Uint8Array | undefined, passedMax: number): Iterable<Uint8Array | PassedKeys> {
    const source = { reader: this.#reader, pending: this.#pending };
    return liveKeysAfter(source, db, after, this.nowMs, passedMax);
  }

  randomKey(db: number, random: () => number): Uint8Array | undefined {
    const size = this.size(db);
    if (size === 0) return undefined;
    return randomLiveKey(
      () => this.#db.iterator(rangeOfSpan(exclusiveSpansOf(db)[0] as RowSpan)),
      (after) => this.keysAfter(db, after),
      size,
      random,
      (key) => this.has(key),
    );
  }

  clear(db: number): void {
    this.clears++;
    const few = this.#fewKeys(db);
    if (few !== undefined) {
      for (const key of few) this.delete(key);
      return;
    }
    for (const name of this.#watched.names()) {
      const key = Buffer.from(name, 'latin1');
      if (databaseOf(key) === db && this.has(key)) this.#watched.touch(name, NO_EXPIRY);
    }
    this.#pending.clear(db);
    this.#known.clear();
    this.#indexOf(db).reset();
    this.#seenKey = undefined;
  }

  /** Returns all keys of a database, or undefined if there are too many keys or too many tombstones to skip. */
  #fewKeys(db: number): Uint8Array[] | undefined {
    const size = this.size(db);
    if (size > CLEAR_ONE_BY_ONE_MAX) return undefined;
    const keys: Uint8Array[] = [];
    if (size === 0) return keys;
    for (const one of this.stepsAfter(db, undefined)) {
      if (one instanceof PassedKeys) return undefined;
      keys.push(one);
    }
    return keys;
  }

  /**
   * Returns the expiry time of a key in wall milliseconds, or NO_EXPIRY if the key does not expire or does not exist.
   */
  expiryOf(key: Uint8Array): number {
    checkRowKey(key);
    return Math.max(NO_EXPIRY, this.#expiryOf(key));
  }

  /** Like `expiryOf`, but returns ABSENT if the key does not exist. */
  #expiryOf(key: Uint8Array): number {
    if (this.#seenKey === key) return this.#seenExpiresAt;
    const write = this.#pendingWrite(key);
    let expiresAt = ABSENT;
    if (write !== undefined) {
      if (write.kind === KIND_PUT && isLive(write.expiresAt, this.nowMs)) expiresAt = write.expiresAt;
    } else if (this.#reader.has(familyOfKey(key), storedKey(key), this.nowMs)) {
      expiresAt = this.#reader.expiresAt;
    }
    this.#seenKey = key;
    this.#seenExpiresAt = expiresAt;
    return expiresAt;
  }

  #changed(key: Uint8Array, expiresAt: number): void {
    this.#seenKey = undefined;
    if (!this.#watched.isEmpty) this.#watched.touch(watchName(key), expiresAt);
  }
}
