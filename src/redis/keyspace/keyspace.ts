/**
 * The interface of data commands: numbered databases of typed keys, on top of the rows of a backend (backend.ts). One
 * object serves one run of a command closure, which is a command, a transaction or a script.
 *
 * On a cluster any read may throw, so that the backend can fetch the missing rows and run the closure again. Commands
 * must therefore catch nothing but RedisError, and have no side effects outside this object.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { COUNT_NONE, type KeyspaceView, NO_EXPIRY, type StoredValue, type View } from '../backend.js';
import type { Postponed } from '../postponed.js';
import { BorrowedBytes, kept, RedisError } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import {
  bodyOfHead,
  type CollectionType,
  encodeHead,
  idOfValue,
  isChunkedHead,
  isHead,
  typeOfValue,
  type ValueType,
} from '../rows/head.js';
import { rowKeyOf } from '../rows/row-keys.js';
import { ELEMENT_STEPS, spend, spendOnRow } from '../time-slice.js';
import type { Blocked } from './blocked.js';
import { ChunkedString, emptyChunkedHead, PLAIN_BYTES_MAX } from './chunked-string.js';
import { Collection, type CollectionHost } from './collection.js';
import { EVENT_KEY_MISS, EVENT_NEW, type KeyspaceListener } from './events.js';
import type { Guard } from './guard.js';
import { MemoryGuard, ROW_BYTES } from './memory-guard.js';
import { giveUpRows, moveDue, setParent } from './parent-rows.js';
import { DEFAULT_SETTINGS, type KeyspaceSettings } from './settings.js';
import { PlainDraft, PlainString, type StringDraft, type StringValue } from './string-value.js';

export const WRONG_TYPE = new RedisError('WRONGTYPE Operation against a key holding the wrong kind of value');

/** Thrown by a read that exceeds `Keyspace.rowBytesMax`. */
export const READ_TOO_LARGE = new Error('the read must continue in steps');

export interface KeyFacts {
  readonly type: ValueType;
  /** Wall milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
}

export class Keyspace implements CollectionHost {
  readonly view: KeyspaceView;
  /** The database that keys are in. SELECT in a transaction or a script changes it. */
  db: number;
  /** The client's protocol version. Some replies have a different shape in RESP3. */
  protocol: Protocol;
  /** The number of writes that this closure has made. */
  writes = 0;
  /**
   * Set by a blocking command that found nothing. The command still returns a reply, which is used in transactions and
   * scripts, where commands do not block.
   */
  blocked: Blocked | undefined = undefined;
  /** Set when a blocked command runs again: the key that has changed. The command serves this key only. */
  readyKey: Buffer | undefined = undefined;
  /** The command that runs was called by a script. */
  isInScript = false;
  /** The rights with which the scripts of this closure run. Undefined if they may do everything. */
  caller: Guard | undefined = undefined;
  /** The monotonic time in milliseconds at which the scripts of this closure are stopped. The first script sets it. */
  scriptDeadlineMs: number | undefined = undefined;
  /** The `sliceMs` of the backend's view. */
  sliceMs: number | undefined = undefined;
  /** The number of slots that HSCAN, SSCAN and ZSCAN have visited in the scripts of this closure. */
  scannedSlots = 0;
  /** The exception with which an earlier run of this closure asked for more time. */
  resumed: Postponed | undefined = undefined;
  /** See CollectionHost.finalRow. */
  finalRow: Uint8Array | undefined = undefined;
  /** The size of the rows that this closure has handled, each with ROW_BYTES of overhead. */
  rowBytes = 0;
  /** The limit on `rowBytes` of a command that can continue in steps (run-single.ts), or 0 for no limit. */
  rowBytesMax = 0;
  readonly listener: KeyspaceListener | undefined;
  readonly settings: KeyspaceSettings;
  #guard: MemoryGuard | undefined = undefined;
  /** Caches the row key of the last key. The backend recognizes the same array by identity, which saves a lookup. */
  #lastKey: Uint8Array | undefined = undefined;
  #lastDb: number;
  #lastRow: Uint8Array | undefined = undefined;

  constructor(view: View, db: number, protocol: Protocol, listener?: KeyspaceListener, settings = DEFAULT_SETTINGS) {
    this.view = view as KeyspaceView;
    this.db = db;
    this.protocol = protocol;
    this.listener = listener;
    this.settings = settings;
    this.#lastDb = db;
  }

  /** The wall time in milliseconds. It is constant during one run of a closure. */
  get nowMs(): number {
    return this.view.nowMs;
  }

  /** A command calls this when it writes an expiry time that it has computed from `nowMs`. See View.onRelativeTtl. */
  onRelativeExpiry(expiresAt: number): void {
    this.view.onRelativeTtl?.(expiresAt - this.nowMs);
  }

  /** Returns a random number in [0, 1). A closure that runs again gets the same sequence. */
  random(): number {
    spend(ELEMENT_STEPS);
    return this.view.random();
  }

  /** Runs `work` in another database. */
  inDatabase<T>(db: number, work: () => T): T {
    const before = this.db;
    this.db = db;
    try {
      return work();
    } finally {
      this.db = before;
    }
  }

  /**
   * Announces that these keys will be read next, for commands that find their keys in data. See Collection.prefetch.
   */
  prefetch(keys: () => Iterable<Uint8Array>): void {
    this.view.prefetch?.(Array.from(keys(), (key) => rowKeyOf(this.db, key)));
  }

  /** A keyspace event; `eventClass` is one of events.ts. */
  notify(eventClass: number, event: string, key: Uint8Array): void {
    if (this.#isHeard(eventClass)) this.listener?.onEvent(event, this.#rowOf(key));
  }

  // Keys of any type.

  has(key: Uint8Array): boolean {
    return this.view.has(this.#rowOf(key));
  }

  /** Returns the type and expiry of a key, without reading a long value. */
  facts(key: Uint8Array): KeyFacts | undefined {
    const value = this.view.peek(this.#rowOf(key));
    if (value === undefined) return undefined;
    return { type: typeOfValue(value.bytes), expiresAt: value.expiresAt };
  }

  /**
   * Like `facts`, for a command that reads nothing else of the key. It sends the event `keymiss`, as the read of a
   * value does.
   */
  readFacts(key: Uint8Array): KeyFacts | undefined {
    const facts = this.facts(key);
    if (facts === undefined) this.notify(EVENT_KEY_MISS, 'keymiss', key);
    return facts;
  }

  /** Deletes a key and returns true if it existed. The cost does not depend on the size of a collection. */
  delete(key: Uint8Array): boolean {
    const row = this.#rowOf(key);
    const value = this.view.peek(row);
    if (value === undefined) return false;
    const id = idOfValue(value.bytes);
    this.#deleteRow(row, value);
    if (id !== undefined) giveUpRows(this.view, id, value.expiresAt);
    return true;
  }

  /** Sets the expiry of an existing key, or removes it with NO_EXPIRY. A time in the past deletes the key. */
  expire(key: Uint8Array, expiresAt: number): void {
    if (expiresAt !== NO_EXPIRY && expiresAt <= this.nowMs) {
      this.delete(key);
      return;
    }
    const row = this.#rowOf(key);
    const value = this.view.get(row);
    if (value === undefined) return;
    this.writes++;
    this.view.set(row, value.bytes, expiresAt);
    const id = idOfValue(value.bytes);
    if (id !== undefined) moveDue(this.view, id, value.expiresAt, expiresAt);
  }

  /** Removes a key, and returns what it held. The same command must `attach` that to one key. */
  detach(key: Uint8Array): StoredValue | undefined {
    const row = this.#rowOf(key);
    const value = this.view.get(row);
    if (value !== undefined) this.#deleteRow(row, value);
    return value;
  }

  /** Stores a detached value under a key that must not exist. The rows of a collection do not move. */
  attach(key: Uint8Array, { bytes, expiresAt }: StoredValue): void {
    const row = this.#rowOf(key);
    const type = typeOfValue(bytes);
    this.writes++;
    if (type === 'string') this.notify(EVENT_NEW, 'new', key);
    else this.onSave(row, type, true);
    this.view.set(row, bytes, expiresAt);
    const id = idOfValue(bytes);
    if (id !== undefined) setParent(this.view, id, row);
  }

  /** Deletes all keys of a database. */
  clear(db: number): void {
    this.writes++;
    this.view.clear(db);
    this.listener?.onCleared(db);
  }

  // Strings.

  /** Reads a whole string. @throws WRONG_TYPE */
  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#read(key);
    if (value === undefined || !isHead(value.bytes)) return value;
    return { bytes: this.#stringIn(key, value).read(0, Infinity), expiresAt: value.expiresAt };
  }

  /** Returns the string at a key, or undefined if the key is missing or has another type. */
  getIfString(key: Uint8Array): Uint8Array | undefined {
    return this.findString(key)?.read(0, Infinity);
  }

  /** Like `get`, but returns only the bytes and avoids a copy. For commands that just reply with the value. */
  borrow(key: Uint8Array): Uint8Array | BorrowedBytes | undefined {
    const { view } = this;
    if (view.borrow === undefined) return this.get(key)?.bytes;
    const found = view.borrow(this.#rowOf(key));
    if (found === undefined) {
      this.notify(EVENT_KEY_MISS, 'keymiss', key);
      return undefined;
    }
    const isPlain = found instanceof BorrowedBytes ? !isHead(found.bytes, found.start, found.length) : !isHead(found);
    if (isPlain) return found;
    // The expiry is not needed for a read.
    return this.#stringIn(key, { bytes: kept(found) as Uint8Array, expiresAt: NO_EXPIRY }).read(0, Infinity);
  }

  /**
   * Opens a string without reading its chunks, for commands that need only its length or a part of it. @throws
   * WRONG_TYPE
   */
  openString(key: Uint8Array): StringValue | undefined {
    const value = this.#read(key);
    return value === undefined ? undefined : this.#stringIn(key, value);
  }

  /** Like `openString`, but returns undefined for a key of another type. */
  findString(key: Uint8Array): StringValue | undefined {
    const value = this.#read(key);
    if (value === undefined || typeOfValue(value.bytes) !== 'string') return undefined;
    return this.#stringIn(key, value);
  }

  /**
   * Begins a change in place. `old` is the result of `openString`. The draft has its content, padded with zeros to
   * `minLength`. A plain string becomes a chunked one here if it is large and the store's format allows it.
   */
  changeString(key: Uint8Array, old: StringValue | undefined, minLength: number): StringDraft {
    if (old instanceof ChunkedString) {
      old.grow(minLength);
      return old;
    }
    const bytes = old?.read(0, Infinity) ?? EMPTY_BYTES;
    const expiresAt = old?.expiresAt ?? NO_EXPIRY;
    const length = Math.max(bytes.length, minLength);
    if (length <= PLAIN_BYTES_MAX) {
      return new PlainDraft(bytes, length, expiresAt, (value) => this.#setFresh(key, value, expiresAt));
    }
    const draft = this.#chunksIn(key, { bytes: emptyChunkedHead(), expiresAt });
    draft.grow(length);
    draft.write(0, bytes);
    return draft;
  }

  /**
   * Begins a string of `length` zeros without an expiry, which replaces a value of any type. The caller must save it. A
   * string that was opened on the key before remains readable.
   */
  createString(key: Uint8Array, length: number): StringDraft {
    const old = this.view.peek(this.#rowOf(key));
    const id = old && idOfValue(old.bytes);
    this.writes++;
    // A repeated BITOP into the same key would otherwise leave each earlier result on the disk until the reaper's next
    // sweep.
    if (old !== undefined && id !== undefined) giveUpRows(this.view, id, old.expiresAt);
    return this.changeString(key, undefined, length);
  }

  /**
   * See View.set. It overwrites a value of any type without reading it; the reaper finds the orphaned rows of a
   * collection.
   */
  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    this.view.set(this.#rowToSet(key), storedString(value), expiresAt);
    this.writes++;
  }

  /** See View.setFresh. */
  #setFresh(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    if (this.view.setFresh === undefined || isHead(value)) {
      this.set(key, value, expiresAt);
      return;
    }
    this.view.setFresh(this.#rowToSet(key), value, expiresAt);
    this.writes++;
  }

  /** See View.alterByte. */
  alterByte(key: Uint8Array, at: number, mask: number, isOn: boolean): number | undefined {
    const before = this.view.alterByte?.(this.#rowOf(key), at, mask, isOn);
    if (before !== undefined) this.writes++;
    return before;
  }

  // Collections.

  /** Opens a collection, or returns undefined if the key does not exist. @throws WRONG_TYPE */
  open(key: Uint8Array, type: CollectionType): Collection | undefined {
    const value = this.#read(key);
    if (value === undefined) return undefined;
    if (typeOfValue(value.bytes) !== type) throw WRONG_TYPE;
    return new Collection(this, this.#rowOf(key), type, value);
  }

  /** Opens a collection, or returns a new one that is not stored until it is saved. @throws WRONG_TYPE */
  openOrCreate(key: Uint8Array, type: CollectionType): Collection {
    return this.open(key, type) ?? new Collection(this, this.#rowOf(key), type, undefined);
  }

  /**
   * Deletes the key's value and returns a new collection for it. A collection that was opened on the key before remains
   * readable.
   */
  replace(key: Uint8Array, type: CollectionType): Collection {
    const isReplacing = this.delete(key);
    return new Collection(this, this.#rowOf(key), type, undefined, isReplacing);
  }

  /** Forgets how much memory was in use at the earlier rows. */
  resetMemoryGuard(): void {
    this.#guard = undefined;
  }

  /** @throws READ_TOO_LARGE; as `spend` and MemoryGuard.onRow */
  onRow(valueBytes: number): void {
    spendOnRow(valueBytes);
    this.rowBytes += ROW_BYTES + valueBytes;
    // A read that is deleting expired hash fields must not stop halfway, because its writes are kept.
    if (this.rowBytesMax > 0 && this.rowBytes > this.rowBytesMax && this.writes === 0) throw READ_TOO_LARGE;
    this.#guard ??= new MemoryGuard(this.settings.usedMemoryShare);
    this.#guard.onRow(valueBytes);
  }

  onSave(row: Uint8Array, type: ValueType, isNew: boolean, isReplacing = false): void {
    if (type === 'string') {
      this.#onStringSet(row);
      return;
    }
    if (isNew && !isReplacing && this.#isHeard(EVENT_NEW)) this.listener?.onEvent('new', row);
    this.listener?.onCollectionChanged(row, type, isNew);
  }

  #read(key: Uint8Array): StoredValue | undefined {
    const value = this.view.get(this.#rowOf(key));
    if (value === undefined && this.view.counting !== COUNT_NONE) {
      this.notify(EVENT_KEY_MISS, 'keymiss', key);
    }
    return value;
  }

  #deleteRow(row: Uint8Array, { bytes }: StoredValue): void {
    this.writes++;
    this.view.delete(row);
    if (typeOfValue(bytes) === 'stream') this.listener?.onCollectionChanged(row, 'stream', false);
  }

  #rowToSet(key: Uint8Array): Uint8Array {
    const row = this.#rowOf(key);
    this.#onStringSet(row);
    return row;
  }

  #onStringSet(row: Uint8Array): void {
    if (this.#isHeard(EVENT_NEW) && !this.view.has(row)) this.listener?.onEvent('new', row);
    this.listener?.onStringSet(row);
  }

  /** @throws WRONG_TYPE */
  #stringIn(key: Uint8Array, value: StoredValue): StringValue {
    const { bytes, expiresAt } = value;
    if (!isHead(bytes)) return new PlainString(bytes, expiresAt);
    if (typeOfValue(bytes) !== 'string') throw WRONG_TYPE;
    return isChunkedHead(bytes) ? this.#chunksIn(key, value) : new PlainString(bodyOfHead(bytes), expiresAt);
  }

  #chunksIn(key: Uint8Array, head: StoredValue): ChunkedString {
    return new ChunkedString(new Collection(this, this.#rowOf(key), 'string', head), head.expiresAt);
  }

  #isHeard(eventClass: number): boolean {
    return this.listener !== undefined && (this.listener.eventClasses & eventClass) !== 0;
  }

  #rowOf(key: Uint8Array): Uint8Array {
    if (key !== this.#lastKey || this.db !== this.#lastDb) {
      this.#lastKey = key;
      this.#lastDb = this.db;
      this.#lastRow = rowKeyOf(this.db, key);
    }
    return this.#lastRow as Uint8Array;
  }
}

function storedString(value: Uint8Array): Uint8Array {
  return isHead(value) ? encodeHead('string', undefined, value, value.length) : value;
}
