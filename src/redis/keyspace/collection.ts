/**
 * One hash, list, set, sorted set or stream, for the time of one command: a short body in the row of its key, and any
 * number of rows. The type (src/redis/types) decides what both hold.
 *
 * Rows are found by name only, never by a scan. So deleted elements cost later reads nothing, and a cluster fetches
 * only what a command asks for.
 *
 * Rules for types:
 * - Call `save` or `remove` after every change, even when the body stays the same. WATCH, and conflicts between
 *   gateways, look at the key alone.
 * - Use one object for a key: two do not see each other's body.
 * - Never alter bytes that were read, or that were given to `put`.
 */
import { assert } from '../../base/assert.js';
import { NO_EXPIRY, type StoredValue, type View } from '../backend.js';
import { RedisError } from '../protocol/reply.js';
import { elementKey, elementSpan, newCollectionId } from './element-keys.js';
import {
  allocateHead,
  bodyOfHead,
  type CollectionType,
  encodeHead,
  HEAD_BYTES_MAX,
  idOfHead,
} from './head.js';
import { ROW_BYTES } from './memory-guard.js';
import { giveUpRows, moveDue, setOwner } from './ownership.js';
import { canWrite, expectWrites } from './write-limit.js';

/** Bytes of any length, or a safe integer from 0 on. The rows of one tag use one of the two. */
export type RowName = Uint8Array | number;

const NO_BODY = new Uint8Array(0);
const ROW_MISSING = new RedisError(
  'ERR a row of this collection is missing: restore the key from a backup, or delete it',
);

/** What a collection needs of its keyspace. */
export interface CollectionHost {
  readonly view: View;
  /** Counts changes. */
  writes: number;
  /** As MemoryGuard.onRow. */
  onRow(valueBytes: number): void;
  /** The head is about to be written. */
  onSave(row: Uint8Array, type: CollectionType, isNew: boolean, isReplacing: boolean): void;
}

export class Collection {
  readonly type: CollectionType;
  readonly #host: CollectionHost;
  readonly #row: Uint8Array;
  /** The key held another value, so it is not a new key. */
  readonly #isReplacing: boolean;
  #head: Uint8Array | undefined;
  /** null: not read from the head yet. Many commands need no row. */
  #knownId: Uint8Array | undefined | null;
  #expiresAt: number;

  /** Made by Keyspace. `stored` undefined: the key exists from the first `save` on. */
  constructor(
    host: CollectionHost,
    row: Uint8Array,
    type: CollectionType,
    stored: StoredValue | undefined,
    isReplacing = false,
  ) {
    this.type = type;
    this.#host = host;
    this.#row = row;
    this.#isReplacing = isReplacing;
    this.#head = stored?.bytes;
    this.#knownId = stored === undefined ? undefined : null;
    this.#expiresAt = stored?.expiresAt ?? NO_EXPIRY;
  }

  /** It was never saved. */
  get isNew(): boolean {
    return this.#head === undefined;
  }

  /** Rows are fetched from a cluster, so it pays to `prefetch` them. */
  get isRemote(): boolean {
    return this.#host.view.prefetch !== undefined;
  }

  /** As it was saved last. An altered copy may be given to `saveHead`, if no row has changed. */
  get head(): Uint8Array | undefined {
    return this.#head;
  }

  /** As it was saved last; empty when it is new. Each call makes a view or a copy. */
  get body(): Uint8Array {
    return this.#head === undefined ? NO_BODY : bodyOfHead(this.#head);
  }

  /** `tag`: an ASCII letter that says what kind of row it is. The value stays valid, and may be replied. */
  get(tag: number, name: RowName): Uint8Array | undefined {
    const id = this.#id;
    if (id === undefined) return undefined;
    const value = this.#host.view.getRow(elementKey(id, tag, name));
    this.#host.onRow(value?.length ?? 0);
    return value;
  }

  /** A row that must be there. @throws RedisError when somebody has deleted it past the gateway */
  require(tag: number, name: RowName): Uint8Array {
    const value = this.get(tag, name);
    if (value === undefined) throw ROW_MISSING;
    return value;
  }

  /**
   * Says that these rows are read next. A cluster then fetches them in one call; without it, each row costs a call and
   * another run of the command. `names` is called only there.
   */
  prefetch(tag: number, names: () => Iterable<RowName>): void {
    const id = this.#id;
    if (id === undefined) return;
    this.#host.view.prefetch?.(
      Array.from(names(), (name) => {
        this.#host.onRow(0);
        return elementKey(id, tag, name);
      }),
    );
  }

  /** A row has given so many elements, which take memory as rows of their own would. @throws as MemoryGuard.onRow */
  onUnpacked(elements: number): void {
    this.#host.onRow(elements * ROW_BYTES);
  }

  /** Does one write of the store take so many rows? */
  canWrite(rows: number): boolean {
    return canWrite(this.#host.view, rows);
  }

  /** The command will change at least so many rows. @throws TOO_MANY_ROWS */
  expectWrites(rows: number): void {
    expectWrites(this.#host.view, rows);
  }

  /** Keeps the value. An argument of the command may be given as it is. */
  put(tag: number, name: RowName, value: Uint8Array): void {
    this.#host.writes++;
    this.#host.onRow(value.length);
    this.#knownId = this.#id ?? this.#takeId();
    this.#host.view.putRow(elementKey(this.#knownId, tag, name), value);
  }

  delete(tag: number, name: RowName): void {
    if (this.#id === undefined) return;
    this.#host.writes++;
    this.#host.onRow(0);
    this.#host.view.deleteRow(elementKey(this.#id, tag, name));
  }

  /** Deletes all rows, at the cost of one. */
  dropRows(): void {
    if (this.#id === undefined) return;
    this.#host.writes++;
    giveUpRows(this.#host.view, this.#id, this.#expiresAt);
    this.#knownId = undefined;
  }

  /** Writes the key, with a copy of body[0, length). Its expiry stays. */
  save(body: Uint8Array, length = body.length): void {
    this.saveHead(encodeHead(this.type, this.#id, body, length));
  }

  /** For a save without a copy: fill the last `bodyLength` bytes, then call `saveHead`. Change no row in between. */
  allocateHead(bodyLength: number): Uint8Array {
    return allocateHead(this.type, this.#id, bodyLength);
  }

  saveHead(head: Uint8Array): void {
    assert(head.length <= HEAD_BYTES_MAX, 'collection: the body is too long');
    this.#host.writes++;
    this.#host.onSave(this.#row, this.type, this.isNew, this.#isReplacing);
    this.#host.view.set(this.#row, head, this.#expiresAt);
    this.#head = head;
  }

  /** Deletes the key and all rows. The object is new again. */
  remove(): void {
    this.dropRows();
    if (this.isNew) return;
    this.#host.writes++;
    this.#host.view.delete(this.#row);
    this.#head = undefined;
    this.#expiresAt = NO_EXPIRY;
  }

  get #id(): Uint8Array | undefined {
    if (this.#knownId === null) this.#knownId = idOfHead(this.#head as Uint8Array);
    return this.#knownId;
  }

  #takeId(): Uint8Array {
    const { view } = this.#host;
    const id = newCollectionId(view.nowMs, () => view.random());
    view.markUnused?.(elementSpan(id));
    setOwner(view, id, this.#row);
    moveDue(view, id, NO_EXPIRY, this.#expiresAt);
    return id;
  }
}
