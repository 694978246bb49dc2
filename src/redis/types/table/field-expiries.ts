/**
 * The expiry times of the fields of one hash, valid for one command. One counted tree has two keys for each expiring
 * field, so a time is found by the field's name, and the expired fields are counted and listed by rank. See
 * docs/internals/formats/redis-hash-set.md.
 *
 *   in the body   earliest time varint | next tree row varint | root
 *   in the tree   0 | time u48 | name   ->  empty
 *                 1 | name              ->  time u48
 *
 * A time is the first wall millisecond in which the field is gone, as for keys.
 */

import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { NO_EXPIRY } from '../../backend.js';
import type { Collection } from '../../keyspace/collection.js';
import { requireIntact } from '../../rows/intact.js';
import { TreeRows } from '../tree/tree-rows.js';
import { Tree } from '../tree/tree.js';
import { NO_VALUE } from './members.js';
import { varintAt, varintEnd } from './varint-at.js';

// On disk, frozen.
const BY_TIME = Uint8Array.of(0);
const BY_NAME = Uint8Array.of(1);
const TIME_BYTES = 6;
const NAME_AT = BY_TIME.length + TIME_BYTES;

/** The last millisecond in which a field may exist, in the year 4199. This is the limit of Redis. */
export const FIELD_LAST_MS_MAX = 2 ** 46 - 1;

export class FieldExpiries {
  /** The number of fields that have expired, but are still stored. */
  dueCount = 0;
  readonly #nowMs: number;
  readonly #pages: TreeRows;
  readonly #tree: Tree;

  /** `stored` is the result of `encode`, or undefined if no field expires yet. */
  constructor(collection: Collection, stored?: Uint8Array) {
    this.#nowMs = collection.nowMs;
    this.#pages = new TreeRows(collection);
    this.#pages.hold();
    if (stored === undefined) {
      this.#tree = new Tree(this.#pages);
      return;
    }
    const nextAt = varintEnd(stored, 0);
    const rootAt = varintEnd(stored, nextAt);
    requireIntact(rootAt < stored.length);
    this.#pages.next = varintAt(stored, nextAt);
    this.#tree = new Tree(this.#pages, stored.subarray(rootAt));
    if (varintAt(stored, 0) <= this.#nowMs) this.dueCount = this.#tree.rank(timeKey(this.#nowMs + 1, NO_VALUE));
  }

  /** The time of the field that expires first, or NO_EXPIRY if no field expires. */
  get earliest(): number {
    if (this.#tree.size === 0) return NO_EXPIRY;
    return timeAt(this.#tree.keyPrefixAt(0, NAME_AT), BY_TIME.length);
  }

  /** Returns the time of a field, or NO_EXPIRY. */
  get(name: Uint8Array): number {
    const value = this.#tree.get(nameKey(name));
    return value === undefined ? NO_EXPIRY : timeAt(value, 0);
  }

  isDue(name: Uint8Array): boolean {
    return this.dueCount > 0 && this.#hasPassed(this.get(name));
  }

  /** Lists up to `max` expired fields, the earliest first. */
  dueNames(max = Infinity): Uint8Array[] {
    const entries = this.#tree.entries(0, Math.min(max, this.dueCount));
    return Array.from(entries, ({ key }) => key.subarray(NAME_AT));
  }

  /** Gives a field a time in the future, or removes its time with NO_EXPIRY. */
  set(name: Uint8Array, expiresAt: number): void {
    const before = this.get(name);
    if (before === expiresAt) return;
    if (before !== NO_EXPIRY) this.#tree.delete(timeKey(before, name));
    if (this.#hasPassed(before)) this.dueCount--;
    if (expiresAt === NO_EXPIRY) {
      this.#tree.delete(nameKey(name));
      return;
    }
    this.#tree.put(timeKey(expiresAt, name));
    this.#tree.put(nameKey(name), timeBytes(expiresAt));
  }

  /** Call this before `get` of many names. See Collection.prefetch. */
  prefetch(names: () => Iterable<Uint8Array>): void {
    this.#tree.prefetchKeys(() => Array.from(names(), nameKey));
  }

  /** Call this before `set` of many names. */
  prefetchChanges(names: readonly Uint8Array[]): void {
    this.#tree.prefetchKeys(() => names.map(nameKey), true);
    this.#tree.prefetchKeys(() => names.map((name) => timeKey(this.get(name), name)), true);
  }

  /** Writes the changed pages, and returns the part of the body, which is empty if no field expires. */
  encode(): Uint8Array {
    this.#pages.flush();
    const { earliest } = this;
    if (earliest === NO_EXPIRY) return NO_VALUE;
    const { next } = this.#pages;
    const { root } = this.#tree;
    const bytes = new Uint8Array(varintLength(earliest) + varintLength(next) + root.length);
    bytes.set(root, putVarint(bytes, putVarint(bytes, 0, earliest), next));
    return bytes;
  }

  #hasPassed(expiresAt: number): boolean {
    return expiresAt !== NO_EXPIRY && expiresAt <= this.#nowMs;
  }
}

function timeBytes(ms: number): Buffer {
  const bytes = Buffer.allocUnsafe(TIME_BYTES);
  bytes.writeUIntBE(Math.floor(ms), 0, TIME_BYTES);
  return bytes;
}

function timeAt(bytes: Uint8Array, at: number): number {
  requireIntact(at + TIME_BYTES <= bytes.length);
  let ms = 0;
  for (let i = at; i < at + TIME_BYTES; i++) ms = ms * 256 + (bytes[i] as number);
  return ms;
}

function timeKey(ms: number, name: Uint8Array): Uint8Array {
  return Buffer.concat([BY_TIME, timeBytes(ms), name]);
}

function nameKey(name: Uint8Array): Uint8Array {
  return Buffer.concat([BY_NAME, name]);
}
