/**
 * A hash or a set, valid for one command. A set is a hash whose values are empty. A table begins packed in the
 * body (packed-members.ts), and moves to rows (member-rows.ts) when it outgrows that. It never moves back.
 * See docs/internals/formats/redis-hash-set.md.
 *
 *   body with rows:   flags u8 | size varint | bytes varint | added varint
 *
 * Call `save` after changes.
 */
import { putVarint, varintLength } from '../../../base/codec.js';
import { pooledBytes } from '../../../base/pooled-bytes.js';
import { parseInteger } from '../../commands/data-arguments.js';
import type { Collection } from '../../keyspace/collection.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { CollectionKind } from '../collection-kind.js';
import { MemberRows, ROWS_PER_MEMBER } from './member-rows.js';
import { NO_VALUE, slotRange } from './members.js';
import { PackedMembers } from './packed-members.js';
import { varintAt, varintEnd } from './varint-at.js';

// Flags; on disk, frozen.
const HAS_ROWS = 1;
const COMPACT = 2;

/** The defaults of Redis for hash-max-listpack-entries and set-max-intset-entries, and for hash-max-listpack-value. */
const COMPACT_MEMBERS_MAX = 512;
const COMPACT_BYTES_MAX = 64;

export type TableType = 'hash' | 'set';
export type Entry = readonly [name: Uint8Array, value: Uint8Array];

export class MemberTable {
  /** Redis would hold it as a listpack or an intset. Such a table has an order that clients can see. */
  isCompact: boolean;
  readonly #collection: Collection;
  #members: PackedMembers | MemberRows;

  constructor(collection: Collection) {
    const { body } = collection;
    const flags = body.length === 0 ? COMPACT : (body[0] as number);
    this.isCompact = (flags & COMPACT) !== 0;
    this.#collection = collection;
    this.#members = flags & HAS_ROWS ? decodeRows(collection, body) : new PackedMembers(body);
  }

  /** A key that does not exist gives an empty table. @throws WRONG_TYPE */
  static open(keyspace: Keyspace, key: Uint8Array, type: TableType): MemberTable {
    return new MemberTable(keyspace.openOrCreate(key, type));
  }

  get type(): TableType {
    return this.#collection.type as TableType;
  }

  get size(): number {
    return this.#members.size;
  }

  /** The approximate number of stored bytes. */
  get bytes(): number {
    return this.#members.bytes;
  }

  /** See Collection.isRemote. */
  get isRemote(): boolean {
    return this.#collection.isRemote;
  }

  /** The member rows, for prefetching. Undefined if the table is packed. */
  get rows(): MemberRows | undefined {
    return this.#members instanceof MemberRows ? this.#members : undefined;
  }

  has(name: Uint8Array): boolean {
    return this.valueLength(name) !== undefined;
  }

  get(name: Uint8Array): Uint8Array | undefined {
    return this.#members.get(name);
  }

  valueLength(name: Uint8Array): number | undefined {
    return this.#members.valueLength(name);
  }

  /** Checks the write limit before at least `members` members are added or deleted. @throws as Collection.expectWrites */
  expectChanges(members: number): void {
    this.#collection.expectWrites(ROWS_PER_MEMBER * members);
  }

  /** Sets a member. Returns true if it is new. */
  set(name: Uint8Array, value: Uint8Array): boolean {
    this.#makeRoom(name, value);
    const isNew = this.#members.set(name, value);
    this.isCompact &&= this.#staysCompact(name, value);
    return isNew;
  }

  /** Like `set`, but an existing member is left unchanged and nothing is written. */
  add(name: Uint8Array, value: Uint8Array = NO_VALUE): boolean {
    const { rows } = this;
    if (rows === undefined) return !this.has(name) && this.set(name, value);
    if (!rows.add(name, value)) return false;
    this.isCompact &&= this.#staysCompact(name, value);
    return true;
  }

  /** Deletes members, and returns how many of them existed. */
  delete(names: readonly Uint8Array[]): number {
    const before = this.size;
    this.rows?.prefetchDeletes(names);
    for (const name of names) this.#members.delete(name);
    return before - this.size;
  }

  /** Deletes all members in constant time. */
  clear(): void {
    this.#collection.dropRows();
    this.#members = new PackedMembers(NO_VALUE);
  }

  /** All names. Those of a compact table come in the order of Redis. The table must not change meanwhile. */
  names(): Iterable<Uint8Array> {
    const { rows, size } = this;
    if (rows !== undefined && !this.isCompact) return this.namesAt(() => slotRange(0, size));
    rows?.prefetchSlots(() => slotRange(0, size));
    const names = this.#members.namesByAge();
    return this.isCompact && this.type === 'set' ? inIntsetOrder(names) : names;
  }

  /** Like `names`, but with the values. */
  entries(): Iterable<Entry> {
    const members = this.#members;
    const isAtHand = members instanceof PackedMembers && this.type === 'hash';
    return isAtHand ? members.entries() : this.entriesOf(() => this.names());
  }

  nameAt(slot: number): Uint8Array {
    return this.#members.nameAt(slot);
  }

  /** `slots` may be called more than once. */
  *namesAt(slots: () => Iterable<number>): Generator<Uint8Array> {
    this.rows?.prefetchSlots(slots);
    for (const slot of slots()) yield this.nameAt(slot);
  }

  /** Requires names of members. `names` may be called more than once. */
  *entriesOf(names: () => Iterable<Uint8Array>): Generator<Entry> {
    const hasValues = this.type === 'hash';
    if (hasValues) this.rows?.prefetchValues(names);
    for (const name of names()) yield [name, hasValues ? this.#valueOf(name) : NO_VALUE];
  }

  /** Writes the key, or deletes it when the table is empty. */
  save(): void {
    const members = this.#members;
    const flags = this.isCompact ? COMPACT : 0;
    if (members.size === 0) this.#collection.remove();
    else if (members instanceof MemberRows) this.#collection.save(encodeRows(flags, members));
    else this.#collection.save(members.encode(flags), members.bytes);
  }

  #valueOf(name: Uint8Array): Uint8Array {
    return this.rows?.require(name) ?? (this.get(name) as Uint8Array);
  }

  #makeRoom(name: Uint8Array, value: Uint8Array): void {
    const members = this.#members;
    if (members instanceof MemberRows || members.hasRoomFor(name, value)) return;
    this.#members = new MemberRows(this.#collection);
    for (const entry of members.entries()) this.#members.add(...entry);
  }

  #staysCompact(name: Uint8Array, value: Uint8Array): boolean {
    if (this.size > COMPACT_MEMBERS_MAX) return false;
    if (this.type === 'set') return parseInteger(name) !== undefined;
    return name.length <= COMPACT_BYTES_MAX && value.length <= COMPACT_BYTES_MAX;
  }
}

function decodeRows(collection: Collection, body: Uint8Array): MemberRows {
  const bytesAt = varintEnd(body, 1);
  const added = varintAt(body, varintEnd(body, bytesAt));
  return new MemberRows(collection, varintAt(body, 1), varintAt(body, bytesAt), added);
}

function encodeRows(flags: number, { size, bytes, added }: MemberRows): Uint8Array {
  const body = pooledBytes(1 + varintLength(size) + varintLength(bytes) + varintLength(added));
  body[0] = flags | HAS_ROWS;
  putVarint(body, putVarint(body, putVarint(body, 1, size), bytes), added);
  return body;
}

/** In ascending order if Redis would hold these distinct names as an intset; otherwise as they are. */
export function inIntsetOrder(names: Uint8Array[]): Uint8Array[] {
  if (names.length > COMPACT_MEMBERS_MAX) return names;
  const numbered: [number | bigint, Uint8Array][] = [];
  for (const name of names) {
    const value = parseInteger(name);
    if (value === undefined) return names;
    numbered.push([value, name]);
  }
  return numbered.sort((a, b) => (a[0] < b[0] ? -1 : 1)).map((pair) => pair[1]);
}

export const TABLE_KIND: CollectionKind = {
  encoding(collection) {
    if (!new MemberTable(collection).isCompact) return 'hashtable';
    return collection.type === 'set' ? 'intset' : 'listpack';
  },
  bytes: (collection) => new MemberTable(collection).bytes,
  copy(from, to) {
    const source = new MemberTable(from);
    const target = new MemberTable(to);
    target.expectChanges(source.size);
    for (const [name, value] of source.entries()) target.set(name, value);
    target.isCompact = source.isCompact;
    target.save();
  },
};
