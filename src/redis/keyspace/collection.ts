/**
 * A handle to one hash, list, set, sorted set, stream or chunked string, valid for one command. A collection consists
 * of a short body, stored in the value of its key (the head, see head.ts), and any number of element rows. Each type
 * (src/redis/types) defines their contents.
 *
 * Rows are read by point lookups only, never by a scan. Tombstones of deleted elements therefore do not slow down later
 * reads, and a cluster fetches only what a command asks for.
 *
 * Rules for the types:
 * - Call `save` or `remove` after every change, even when the body stays the same. WATCH and the conflict detection
 *   between gateways look only at the key.
 * - Use one object per key, because two objects do not see each other's changes to the body.
 * - Never modify bytes that were read, or that were passed to `put`.
 */

import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { NO_EXPIRY, type StoredValue, type View } from '../backend.js';
import { RedisError } from '../protocol/reply.js';
import { elementKey, elementSpan, newCollectionId } from '../rows/element-keys.js';
import {
  allocateHead,
  bodyOfHead,
  type CollectionType,
  encodeHead,
  HEAD_BYTES_MAX,
  idOfHead,
  type ValueType,
} from '../rows/head.js';
import { ROW_BYTES } from './memory-guard.js';
import { fieldDueKey, giveUpRows, moveDue, setHint, setParent } from './parent-rows.js';
import { canWrite, expectWrites } from './write-limit.js';

/** Bytes of any length, or a safe integer from 0 on. The rows of one tag use one of the two. */
export type RowName = Uint8Array | number;

const ROW_MISSING = new RedisError(
  'ERR a row of this collection is missing: restore the key from a backup, or delete it',
);

/** What a collection needs of its keyspace. */
export interface CollectionHost {
  readonly view: View;
  /** Counts changes. */
  writes: number;
  /** The row key to which the caller will rename a new collection. The rows are then placed beside that key. */
  readonly finalRow?: Uint8Array | undefined;
  /** See MemoryGuard.onRow. */
  onRow(valueBytes: number): void;
  /** The head is about to be written. */
  onSave(row: Uint8Array, type: ValueType, isNew: boolean, isReplacing: boolean): void;
}

export class Collection<Type extends ValueType = CollectionType> {
  readonly type: Type;
  readonly #host: CollectionHost;
  readonly #row: Uint8Array;
  /** The key held another value, so it is not a new key. */
  readonly #isReplacing: boolean;
  #head: Uint8Array | undefined;
  /**
   * The collection's id. It is null until it is decoded from the head, which is done lazily because many commands need
   * no row.
   */
  #knownId: Uint8Array | undefined | null;
  #expiresAt: number;

  /** Called by Keyspace. If `stored` is undefined, the first `save` creates the key. */
  constructor(host: CollectionHost, row: Uint8Array, type: Type, stored: StoredValue | undefined, isReplacing = false) {
    this.type = type;
    this.#host = host;
    this.#row = row;
    this.#isReplacing = isReplacing;
    this.#head = stored?.bytes;
    this.#knownId = stored === undefined ? undefined : null;
    this.#expiresAt = stored?.expiresAt ?? NO_EXPIRY;
  }

  /** True if the collection has not been saved yet. */
  get isNew(): boolean {
    return this.#head === undefined;
  }

  /** See Keyspace.nowMs. */
  get nowMs(): number {
    return this.#host.view.nowMs;
  }

  /** Rows are fetched from a cluster, so it pays to `prefetch` them. */
  get isRemote(): boolean {
    return this.#host.view.prefetch !== undefined;
  }

  /** The last saved head. A modified copy may be passed to `saveHead`, provided that no row has changed. */
  get head(): Uint8Array | undefined {
    return this.#head;
  }

  /** The last saved body, which is empty for a new collection. Each call creates a view or a copy. */
  get body(): Uint8Array {
    return this.#head === undefined ? EMPTY_BYTES : bodyOfHead(this.#head);
  }

  /** `tag`: an ASCII letter that says what kind of row it is. The value stays valid, and may be replied. */
  get(tag: number, name: RowName): Uint8Array | undefined {
    const id = this.#id();
    if (id === undefined) return undefined;
    const value = this.#host.view.getRow(elementKey(id, tag, name));
    this.#host.onRow(value?.length ?? 0);
    return value;
  }

  /**
   * Reads a row that must exist. @throws RedisError if it is missing, because a program has deleted it without the
   * gateway
   */
  require(tag: number, name: RowName): Uint8Array {
    const value = this.get(tag, name);
    if (value === undefined) throw ROW_MISSING;
    return value;
  }

  /** Returns a page from the backend's page cache, and charges it like `get`. Returns undefined on a miss. */
  cachedPage(row: number): Uint8Array | undefined {
    const id = this.#id();
    const page = id && this.#host.view.pages?.get(id, row);
    if (page !== undefined) this.#host.onRow(page.length);
    return page;
  }

  /** Adds a page that has been read and validated to the backend's page cache. */
  cachePage(row: number, page: Uint8Array): void {
    this.#host.view.pages?.add(this.#id() as Uint8Array, row, page);
  }

  /** Updates the page cache. A call must follow every `put` and `delete` of a row that may be in the page cache. */
  updateCachedPage(row: number, page: Uint8Array | undefined): void {
    const id = this.#id();
    if (id !== undefined) this.#host.view.pages?.update(id, row, page);
  }

  /**
   * Announces that these rows will be read next, so that a cluster fetches them in one request. Without the hint, each
   * row costs a request and another run of the command. `names` is called only on a cluster.
   */
  prefetch(tag: number, names: () => Iterable<RowName>): void {
    const id = this.#id();
    if (id === undefined) return;
    this.#host.view.prefetch?.(
      Array.from(names(), (name) => {
        this.#host.onRow(0);
        return elementKey(id, tag, name);
      }),
    );
  }

  /**
   * Charges the elements decoded from one row to the memory guard, as if each were a row. @throws as MemoryGuard.onRow
   */
  onUnpacked(elements: number): void {
    this.#host.onRow(elements * ROW_BYTES);
  }

  /**
   * Charges a value that is about to be assembled from rows and zeros. @throws as MemoryGuard.onRow and
   * View.onAssembled
   */
  onAssembled(bytes: number): void {
    this.#host.view.onAssembled?.(bytes);
    this.#host.onRow(bytes);
  }

  /** True if one write of the backend can hold this many rows. */
  canWrite(rows: number): boolean {
    return canWrite(this.#host.view, rows);
  }

  /** Fails early if the backend cannot write `rows` rows at once. @throws TOO_MANY_ROWS */
  expectWrites(rows: number): void {
    expectWrites(this.#host.view, rows);
  }

  /** Writes a row. The value is retained without a copy; a command argument may be passed as it is. */
  put(tag: number, name: RowName, value: Uint8Array): void {
    this.#host.writes++;
    this.#host.onRow(value.length);
    this.#knownId = this.#id() ?? this.#takeId();
    this.#host.view.putRow(elementKey(this.#knownId, tag, name), value);
  }

  delete(tag: number, name: RowName): void {
    const id = this.#id();
    if (id === undefined) return;
    this.#host.writes++;
    this.#host.onRow(0);
    this.#host.view.deleteRow(elementKey(id, tag, name));
  }

  /**
   * Moves the field due row (parent-rows.ts) when the earliest expiry of a hash's fields changes. Either time may be
   * NO_EXPIRY.
   */
  moveFieldDue(before: number, after: number): void {
    const id = this.#id();
    if (id === undefined || before === after) return;
    if (before !== NO_EXPIRY) setHint(this.#host.view, fieldDueKey(before, id), false);
    if (after !== NO_EXPIRY) setHint(this.#host.view, fieldDueKey(after, id), true);
  }

  /** Deletes all rows in constant time. The reaper removes them later. */
  dropRows(): void {
    const id = this.#id();
    if (id === undefined) return;
    this.#host.writes++;
    giveUpRows(this.#host.view, id, this.#expiresAt);
    this.#knownId = undefined;
  }

  /** Writes the key, with a copy of body[0, length). Its expiry stays. */
  save(body: Uint8Array, length = body.length): void {
    this.saveHead(encodeHead(this.type, this.#id(), body, length));
  }

  /** For a save without a copy: fill the last `bodyLength` bytes, then call `saveHead`. Change no row in between. */
  allocateHead(bodyLength: number): Uint8Array {
    return allocateHead(this.type, this.#id(), bodyLength);
  }

  saveHead(head: Uint8Array): void {
    assert(head.length <= HEAD_BYTES_MAX, 'collection: the body is too long');
    this.#host.writes++;
    this.#host.onSave(this.#row, this.type, this.isNew, this.#isReplacing);
    this.#host.view.set(this.#row, head, this.#expiresAt);
    this.#head = head;
  }

  /** Deletes the key and all rows. The object then represents a new, empty collection. */
  remove(): void {
    this.dropRows();
    if (this.isNew) return;
    this.#host.writes++;
    this.#host.view.delete(this.#row);
    this.#head = undefined;
    this.#expiresAt = NO_EXPIRY;
  }

  /**
   * Returns the id under which the rows are stored, if there is one. V8 calls a private method faster than a private
   * getter.
   */
  #id(): Uint8Array | undefined {
    if (this.#knownId === null) this.#knownId = idOfHead(this.#head as Uint8Array);
    return this.#knownId;
  }

  #takeId(): Uint8Array {
    const { view } = this.#host;
    // A workdir has no regions, and the rows of a far collection have shorter keys.
    const isLocal = view.hints !== undefined;
    const beside = isLocal ? (this.#host.finalRow ?? this.#row) : undefined;
    const id = newCollectionId(view.nowMs, () => view.random(), beside);
    view.markUnused?.(elementSpan(id));
    setParent(view, id, this.#row);
    moveDue(view, id, NO_EXPIRY, this.#expiresAt);
    return id;
  }
}
