/**
 * A hash or a set, valid for one command. A set is a hash whose values are empty. A table begins packed in the
 * body (packed-members.ts), and moves to rows (member-rows.ts) when it outgrows that. It never moves back.
 * See docs/internals/formats/redis-hash-set.md.
 *
 * A hash also moves to rows when a field first gets an expiry (field-expiries.ts). An expired field stays stored until
 * `deleteExpired` removes it, but the table behaves as if it were gone.
 *
 * Call `save` after changes.
 */

import { parseInteger } from '../../arguments/data-arguments.js';
import { NO_EXPIRY } from '../../backend.js';
import type { Collection } from '../../keyspace/collection.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { CollectionKind } from '../collection-kind.js';
import { FieldExpiries } from './field-expiries.js';
import { MemberRows, ROWS_PER_MEMBER } from './member-rows.js';
import { NO_VALUE, slotRange } from './members.js';
import { PackedMembers } from './packed-members.js';
import { COMPACT, decodeRows, earliestExpiryOf, encodeRows, expiriesIn, HAS_EXPIRIES, HAS_ROWS } from './table-body.js';

/** The defaults of Redis for hash-max-listpack-entries and set-max-intset-entries, and for hash-max-listpack-value. */
export const COMPACT_MEMBERS_MAX = 512;
const COMPACT_BYTES_MAX = 64;
/** The default of Redis for set-max-listpack-entries. */
const SMALL_SET_MEMBERS_MAX = 128;

export type TableType = 'hash' | 'set';
export type Entry = readonly [name: Uint8Array, value: Uint8Array];

export class MemberTable {
  /** Redis would hold it as a listpack or an intset. Such a table has an order that clients can see. */
  isCompact: boolean;
  readonly #collection: Collection;
  #members: PackedMembers | MemberRows;
  #expiries: FieldExpiries | undefined;

  constructor(collection: Collection) {
    const { body } = collection;
    const flags = body.length === 0 ? COMPACT : (body[0] as number);
    this.isCompact = (flags & COMPACT) !== 0;
    this.#collection = collection;
    this.#members = flags & HAS_ROWS ? decodeRows(collection, body) : new PackedMembers(body);
    this.#expiries = flags & HAS_EXPIRIES ? new FieldExpiries(collection, expiriesIn(body)) : undefined;
  }

  /** A key that does not exist gives an empty table. @throws WRONG_TYPE */
  static open(keyspace: Keyspace, key: Uint8Array, type: TableType): MemberTable {
    return new MemberTable(keyspace.openOrCreate(key, type));
  }

  get type(): TableType {
    return this.#collection.type as TableType;
  }

  get size(): number {
    return this.#members.size - this.expiredCount;
  }

  /** True for a set with so few members that Redis may hold it as a listpack. */
  get isSmallSet(): boolean {
    return this.type === 'set' && this.size <= SMALL_SET_MEMBERS_MAX;
  }

  /** The number of expired fields that are still stored. Each of them occupies a slot. */
  get expiredCount(): number {
    return this.#expiries?.dueCount ?? 0;
  }

  /** True if a stored field has an expiry. */
  get hasExpiries(): boolean {
    return this.#expiries !== undefined;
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
    return this.#isExpired(name) ? undefined : this.#members.get(name);
  }

  valueLength(name: Uint8Array): number | undefined {
    return this.#isExpired(name) ? undefined : this.#members.valueLength(name);
  }

  /** Returns the first millisecond in which a field is gone, or NO_EXPIRY. */
  expiryOf(name: Uint8Array): number {
    return this.#expiries?.get(name) ?? NO_EXPIRY;
  }

  /** Sets the expiry of an existing field to a time in the future, or removes it with NO_EXPIRY. */
  setExpiry(name: Uint8Array, expiresAt: number): void {
    if (expiresAt !== NO_EXPIRY) {
      this.#moveToRows();
      this.#expiries ??= new FieldExpiries(this.#collection);
    }
    this.#expiries?.set(name, expiresAt);
  }

  /** Call this before `expiryOf` of many fields. See Collection.prefetch. */
  prefetchExpiries(names: () => Iterable<Uint8Array>): void {
    this.#expiries?.prefetch(names);
  }

  /** Call this before `set` or `setExpiry` of many members. */
  prefetchChanges(names: () => readonly Uint8Array[]): void {
    this.rows?.prefetch(names);
    this.#expiries?.prefetchChanges(names());
  }

  /**
   * Checks the write limit before at least `members` members are added or deleted. @throws as Collection.expectWrites
   */
  expectChanges(members: number): void {
    this.#collection.expectWrites(ROWS_PER_MEMBER * members);
  }

  /** Sets a member, which keeps its expiry. Returns true if it is new. */
  set(name: Uint8Array, value: Uint8Array): boolean {
    if (this.#isExpired(name)) this.#remove([name]);
    this.#makeRoom(name, value);
    const isNew = this.#members.set(name, value);
    this.isCompact &&= this.#staysCompact(name, value);
    return isNew;
  }

  /** Like `set`, but an existing member is left unchanged and nothing is written. */
  add(name: Uint8Array, value: Uint8Array = NO_VALUE): boolean {
    const { rows } = this;
    if (rows === undefined || this.expiredCount > 0) return !this.has(name) && this.set(name, value);
    if (!rows.add(name, value)) return false;
    this.isCompact &&= this.#staysCompact(name, value);
    return true;
  }

  /** Deletes members, and returns how many of them existed. If none did, nothing has changed. */
  delete(names: readonly Uint8Array[]): number {
    const before = this.size;
    this.#remove(this.#withoutExpired(names));
    return before - this.size;
  }

  /** Deletes up to `max` expired fields, the earliest first. */
  deleteExpired(max: number): void {
    this.#remove(this.#expiries?.dueNames(max) ?? []);
  }

  /** Deletes all members in constant time. */
  clear(): void {
    this.#collection.dropRows();
    this.#members = new PackedMembers(NO_VALUE);
    this.#expiries = undefined;
  }

  /** All names. Those of a compact table come in the order of Redis. The table must not change meanwhile. */
  names(): Iterable<Uint8Array> {
    const { rows, size } = this;
    if (rows !== undefined && !this.isCompact) return this.namesAt(() => slotRange(0, size));
    rows?.prefetchSlots(() => slotRange(0, rows.size));
    const names = this.#withoutExpired(this.#members.namesByAge());
    return this.isCompact && this.type === 'set' ? inIntsetOrder(names) : names;
  }

  /** Like `names`, but with the values. */
  entries(): Iterable<Entry> {
    const members = this.#members;
    const isAtHand = members instanceof PackedMembers && this.type === 'hash';
    return isAtHand ? members.entries() : this.entriesOf(() => this.names());
  }

  /** Returns one member for each position below `size`. The position is the slot unless fields have expired. */
  nameAt(position: number): Uint8Array {
    return this.#members.nameAt(this.#substitutes()?.get(position) ?? position);
  }

  /** Like `nameAt`. `positions` may be called more than once. */
  *namesAt(positions: () => Iterable<number>): Generator<Uint8Array> {
    const substitutes = this.#substitutes();
    const slots =
      substitutes === undefined
        ? positions
        : (): number[] => Array.from(positions(), (at) => substitutes.get(at) ?? at);
    this.rows?.prefetchSlots(slots);
    for (const slot of slots()) yield this.#members.nameAt(slot);
  }

  /** Returns the members in the slots [start, end), for a scan. */
  namesInSlots(start: number, end: number): Uint8Array[] {
    this.rows?.prefetchSlots(() => slotRange(start, end));
    return this.#withoutExpired(Array.from(slotRange(start, end), (slot) => this.#members.nameAt(slot)));
  }

  /** Requires names of members. `names` may be called more than once. */
  *entriesOf(names: () => Iterable<Uint8Array>): Generator<Entry> {
    const hasValues = this.type === 'hash';
    if (hasValues) this.rows?.prefetchValues(names);
    for (const name of names()) yield [name, hasValues ? this.#valueOf(name) : NO_VALUE];
  }

  /** Writes the key, or deletes it when the table is empty. */
  save(): void {
    const collection = this.#collection;
    const members = this.#members;
    const flags = this.isCompact ? COMPACT : 0;
    const expiries = this.#expiries;
    const isEmpty = this.size === 0;
    if (expiries !== undefined) {
      const before = collection.head === undefined ? NO_EXPIRY : earliestExpiryOf(collection.head);
      collection.moveFieldDue(before, isEmpty ? NO_EXPIRY : expiries.earliest);
    }
    if (isEmpty) collection.remove();
    else if (members instanceof PackedMembers) collection.save(members.encode(flags), members.bytes);
    else collection.save(encodeRows(flags, members, expiries?.encode() ?? NO_VALUE));
  }

  #remove(names: readonly Uint8Array[]): void {
    this.rows?.prefetchDeletes(names);
    this.#expiries?.prefetchChanges(names);
    for (const name of names) this.#members.delete(name);
    if (this.#expiries !== undefined) for (const name of names) this.#expiries.set(name, NO_EXPIRY);
  }

  #isExpired(name: Uint8Array): boolean {
    return this.#expiries !== undefined && this.#expiries.isDue(name);
  }

  #withoutExpired<Names extends readonly Uint8Array[]>(names: Names): Names | Uint8Array[] {
    if (this.expiredCount === 0) return names;
    this.prefetchExpiries(() => names);
    return names.filter((name) => !this.#isExpired(name));
  }

  /**
   * Maps each slot below `size` that holds an expired field to a higher slot with a live one. Undefined if no field has
   * expired.
   */
  #substitutes(): Map<number, number> | undefined {
    const { rows, size } = this;
    if (this.#expiries === undefined || rows === undefined || this.expiredCount === 0) return undefined;
    const names = this.#expiries.dueNames();
    rows.prefetch(() => names);
    const expired = new Set(names.map((name) => rows.slotOf(name)));
    const substitutes = new Map<number, number>();
    let spare = size;
    for (const slot of expired) {
      if (slot >= size) continue;
      while (expired.has(spare)) spare++;
      substitutes.set(slot, spare++);
    }
    return substitutes;
  }

  #valueOf(name: Uint8Array): Uint8Array {
    return this.rows?.require(name) ?? (this.get(name) as Uint8Array);
  }

  #makeRoom(name: Uint8Array, value: Uint8Array): void {
    const members = this.#members;
    if (members instanceof PackedMembers && !members.hasRoomFor(name, value)) this.#moveToRows();
  }

  #moveToRows(): void {
    const members = this.#members;
    if (members instanceof MemberRows) return;
    this.#members = new MemberRows(this.#collection);
    for (const entry of members.entries()) this.#members.add(...entry);
  }

  #staysCompact(name: Uint8Array, value: Uint8Array): boolean {
    if (this.size > COMPACT_MEMBERS_MAX) return false;
    if (this.type === 'set') return parseInteger(name) !== undefined;
    return name.length <= COMPACT_BYTES_MAX && value.length <= COMPACT_BYTES_MAX;
  }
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

/** True for a small set of short strings, which Redis holds as a listpack. */
function fitsListpack(table: MemberTable): boolean {
  return table.isSmallSet && Array.from(table.names()).every(({ length }) => length <= COMPACT_BYTES_MAX);
}

export const TABLE_KIND: CollectionKind = {
  encoding(collection) {
    const table = new MemberTable(collection);
    if (!table.isCompact) return fitsListpack(table) ? 'listpack' : 'hashtable';
    if (table.hasExpiries) return 'listpackex';
    return collection.type === 'set' ? 'intset' : 'listpack';
  },
  bytes: (collection) => new MemberTable(collection).bytes,
  copy(from, to) {
    const source = new MemberTable(from);
    const target = new MemberTable(to);
    target.expectChanges(source.size);
    for (const [name, value] of source.entries()) target.set(name, value);
    if (source.hasExpiries) {
      source.prefetchExpiries(() => source.names());
      for (const name of source.names()) target.setExpiry(name, source.expiryOf(name));
    }
    target.isCompact = source.isCompact;
    target.save();
  },
};
