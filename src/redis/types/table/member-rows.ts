/**
 * The large form of a member table: two rows for each member. Slots are dense, because a delete moves the last member
 * into the hole. Long names and values have rows of their own, so a move copies neither.
 * See docs/internals/formats/redis-hash-set.md.
 *
 *   'm' ref    slot varint | value length varint | value, unless it is long
 *   's' slot   age varint | ref
 *   'n' ref    a long name
 *   'v' ref    a long value
 *
 * The caller keeps `size` in the body of the collection, and saves it. It keeps `bytes` and `added` if it needs them.
 */

import { copyBytes, equalBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledBytes, pooledPart } from '../../../base/bytes/pooled-bytes.js';
import type { Collection } from '../../keyspace/collection.js';
import { requireIntact } from '../../rows/intact.js';
import { LONG_NAME_BYTES, refOf } from './member-ref.js';
import { type Members, NO_VALUE, slotRange } from './members.js';
import { varintAt, varintEnd } from './varint-at.js';

// On disk, frozen.
const MEMBER = 0x6d;
const SLOT = 0x73;
const LONG_NAME = 0x6e;
const LONG_VALUE = 0x76;
const LONG_VALUE_BYTES = 1000;

/** Adding or deleting a member changes at least this many rows. */
export const ROWS_PER_MEMBER = 2;

/** The approximate size of the keys and numbers in the two rows of a member. */
const MEMBER_OVERHEAD_BYTES = 32;
/** Values up to this size are copied. A view would force a short row to get its own ArrayBuffer, which costs more. */
const COPIED_BYTES_MAX = 64;

export class MemberRows implements Members {
  size: number;
  bytes: number;
  /** How many members were ever added: the age of the next one. */
  added: number;
  readonly #rows: Collection;
  /**
   * The name that `get` has read last, and its member row. A `set` that follows needs no second lookup. Any write
   * resets it.
   */
  #seenName: Uint8Array | undefined = undefined;
  #seenRow: Uint8Array | undefined = undefined;

  constructor(collection: Collection, size = 0, bytes = 0, added = 0) {
    this.#rows = collection;
    this.size = size;
    this.bytes = bytes;
    this.added = added;
  }

  get(name: Uint8Array): Uint8Array | undefined {
    const ref = refOf(name);
    const row = this.#rows.get(MEMBER, ref);
    this.#seenName = name;
    this.#seenRow = row;
    return row === undefined ? undefined : this.#valueIn(row, ref);
  }

  /** Like `get`, for a member that must exist. */
  require(name: Uint8Array): Uint8Array {
    const ref = refOf(name);
    return this.#valueIn(this.#rows.require(MEMBER, ref), ref);
  }

  valueLength(name: Uint8Array): number | undefined {
    const row = this.#rows.get(MEMBER, refOf(name));
    return row === undefined ? undefined : valueLengthOf(row);
  }

  set(name: Uint8Array, value: Uint8Array): boolean {
    const ref = refOf(name);
    const row = name === this.#seenName ? this.#seenRow : this.#rows.get(MEMBER, ref);
    if (row === undefined) {
      this.#append(ref, name, value);
      return true;
    }
    if (hasInlineValue(row, value)) return false;
    if (hasLongValue(row) && value.length < LONG_VALUE_BYTES) this.#rows.delete(LONG_VALUE, ref);
    this.bytes += value.length - valueLengthOf(row);
    this.#putValue(ref, varintAt(row, 0), value);
    return false;
  }

  /** Like `set`, but an existing member keeps its value. */
  add(name: Uint8Array, value: Uint8Array): boolean {
    const ref = refOf(name);
    if (this.#rows.get(MEMBER, ref) !== undefined) return false;
    this.#append(ref, name, value);
    return true;
  }

  delete(name: Uint8Array): boolean {
    const rows = this.#rows;
    const ref = refOf(name);
    const row = rows.get(MEMBER, ref);
    if (row === undefined) return false;
    this.#seenName = undefined;
    const slot = varintAt(row, 0);
    const last = --this.size;
    if (slot !== last) this.#move(last, slot);
    rows.delete(SLOT, last);
    rows.delete(MEMBER, ref);
    if (isLong(ref)) rows.delete(LONG_NAME, ref);
    if (hasLongValue(row)) rows.delete(LONG_VALUE, ref);
    this.bytes -= MEMBER_OVERHEAD_BYTES + ref.length + name.length + valueLengthOf(row);
    return true;
  }

  /** Requires a member. */
  slotOf(name: Uint8Array): number {
    return varintAt(this.#rows.require(MEMBER, refOf(name)), 0);
  }

  nameAt(slot: number): Uint8Array {
    return this.#nameIn(this.#rows.require(SLOT, slot));
  }

  namesByAge(): Uint8Array[] {
    return Array.from(slotRange(0, this.size), (slot) => this.#rows.require(SLOT, slot))
      .sort((a, b) => varintAt(a, 0) - varintAt(b, 0))
      .map((row) => this.#nameIn(row));
  }

  // For a cluster: see Collection.prefetch. Each callback may be called more than once.

  /** Call this before `valueLength`, `set` or `add` of many names. */
  prefetch(names: () => Iterable<Uint8Array>): void {
    this.#rows.prefetch(MEMBER, () => Array.from(names(), refOf));
  }

  /** Call this before `get` of many names. */
  prefetchValues(names: () => Iterable<Uint8Array>): void {
    this.prefetch(names);
    this.#rows.prefetch(LONG_VALUE, () =>
      Array.from(names(), refOf).filter((ref) => {
        const row = this.#rows.get(MEMBER, ref);
        return row !== undefined && hasLongValue(row);
      }),
    );
  }

  /** Call this before `nameAt` of many slots. */
  prefetchSlots(slots: () => Iterable<number>): void {
    this.#rows.prefetch(SLOT, slots);
    this.#rows.prefetch(LONG_NAME, () => this.#refsAt(slots()).filter(isLong));
  }

  /** Call this before `delete` of these names. */
  prefetchDeletes(names: readonly Uint8Array[]): void {
    const moving = (): Iterable<number> => slotRange(Math.max(0, this.size - names.length), this.size);
    this.#rows.prefetch(SLOT, moving);
    this.#rows.prefetch(MEMBER, () => this.#refsAt(moving()).concat(names.map(refOf)));
  }

  #refsAt(slots: Iterable<number>): Uint8Array[] {
    return Array.from(slots, (slot) => refIn(this.#rows.require(SLOT, slot)));
  }

  #valueIn(row: Uint8Array, ref: Uint8Array): Uint8Array {
    return hasLongValue(row) ? this.#rows.require(LONG_VALUE, ref) : inlineValueOf(row);
  }

  #nameIn(slotRow: Uint8Array): Uint8Array {
    const ref = refIn(slotRow);
    return isLong(ref) ? this.#rows.require(LONG_NAME, ref) : ref;
  }

  #append(ref: Uint8Array, name: Uint8Array, value: Uint8Array): void {
    const slot = this.size++;
    const age = this.added++;
    const row = pooledBytes(varintLength(age) + ref.length);
    copyBytes(ref, 0, row, putVarint(row, 0, age), ref.length);
    this.#rows.put(SLOT, slot, row);
    if (isLong(ref)) this.#rows.put(LONG_NAME, ref, name);
    this.#putValue(ref, slot, value);
    this.bytes += MEMBER_OVERHEAD_BYTES + ref.length + name.length + value.length;
  }

  #putValue(ref: Uint8Array, slot: number, value: Uint8Array): void {
    this.#seenName = undefined;
    const isInline = value.length < LONG_VALUE_BYTES;
    if (!isInline) this.#rows.put(LONG_VALUE, ref, value);
    this.#rows.put(MEMBER, ref, memberRow(slot, value.length, isInline ? value : NO_VALUE));
  }

  #move(from: number, to: number): void {
    const slotRow = this.#rows.require(SLOT, from);
    const ref = refIn(slotRow);
    const row = this.#rows.require(MEMBER, ref);
    this.#rows.put(SLOT, to, slotRow);
    this.#rows.put(MEMBER, ref, memberRow(to, valueLengthOf(row), inlineValueOf(row)));
  }
}

function isLong(ref: Uint8Array): boolean {
  return ref.length === LONG_NAME_BYTES;
}

function memberRow(slot: number, valueLength: number, inline: Uint8Array): Uint8Array {
  const row = pooledBytes(varintLength(slot) + varintLength(valueLength) + inline.length);
  const at = putVarint(row, putVarint(row, 0, slot), valueLength);
  copyBytes(inline, 0, row, at, inline.length);
  return row;
}

function valueLengthOf(row: Uint8Array): number {
  return varintAt(row, varintEnd(row, 0));
}

function hasLongValue(row: Uint8Array): boolean {
  return valueLengthOf(row) >= LONG_VALUE_BYTES;
}

/** True if a member row already holds this value, so that writing it again would change nothing. */
function hasInlineValue(row: Uint8Array, value: Uint8Array): boolean {
  const { length } = value;
  if (length >= LONG_VALUE_BYTES || valueLengthOf(row) !== length) return false;
  const start = varintEnd(row, varintEnd(row, 0));
  return start + length === row.length && equalBytes(row, start, value, 0, length);
}

function inlineValueOf(row: Uint8Array): Uint8Array {
  return restOf(row, varintEnd(row, varintEnd(row, 0)));
}

function refIn(slotRow: Uint8Array): Uint8Array {
  return restOf(slotRow, varintEnd(slotRow, 0));
}

function restOf(row: Uint8Array, start: number): Uint8Array {
  const length = row.length - start;
  requireIntact(length >= 0);
  if (length === 0) return NO_VALUE;
  if (length > COPIED_BYTES_MAX) return pooledPart(row, start, length);
  const rest = pooledBytes(length);
  copyBytes(row, start, rest, 0, length);
  return rest;
}
