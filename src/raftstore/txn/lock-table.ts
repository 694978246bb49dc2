/**
 * The locks of a region, as it has applied them: which row is locked, by whom, until when. What a row shall become stays in the engine.
 * Every replica has them; there are few at a time.
 */
import { compareArrays } from '../../base/bytes.js';
import type { BatchOperation } from '../../engine/batch.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { KIND_PUT } from '../../engine/entry.js';
import { locksOf, ROW_FAMILIES } from '../../engine/key.js';
import { LOCKS_FAMILIES } from '../../engine/requests.js';
import type { FamilyName } from '../../engine/options.js';
import type { RegionRow } from '../region/metadata.js';
import { decodeLock, type OutcomeRow } from '../region/transaction-rows.js';
import { rowName } from '../row-name.js';

/** A row, and the transaction that has locked it. */
export interface HeldLock {
  readonly family: number;
  readonly key: Uint8Array;
  readonly start: number;
  readonly primaryFamily: number;
  readonly primaryKey: Uint8Array;
  /** Overdue from then on, wall milliseconds. */
  readonly untilMs: number;
}

/** What an entry in the making, or in flight, does to locks and outcomes. */
export class TransactionChanges {
  /** By the names of locked rows; undefined: the lock goes. */
  readonly locks: Map<string, HeldLock | undefined>;
  /** By the starts of transactions. */
  readonly outcomes: Map<number, OutcomeRow>;
  /** Names of the rows that a transaction has locked here, by its start. */
  readonly #names: Map<number, string[]>;

  constructor() {
    this.locks = new Map();
    this.outcomes = new Map();
    this.#names = new Map();
  }

  lock(name: string, lock: HeldLock): void {
    this.locks.set(name, lock);
    const names = this.#names.get(lock.start);
    if (names === undefined) this.#names.set(lock.start, [name]);
    else names.push(name);
  }

  /** Some of them may be unlocked again. */
  lockedBy(start: number): readonly string[] {
    return this.#names.get(start) ?? [];
  }

  get isEmpty(): boolean {
    return this.locks.size + this.outcomes.size === 0;
  }
}

/** By the family of locks: the one whose rows are locked. */
const LOCKED_FAMILIES: ReadonlyMap<number, number> = new Map(
  ROW_FAMILIES.map((family) => [locksOf(family), family]),
);

export class RegionLocks {
  readonly #byName: Map<string, HeldLock>;
  readonly #byStart: Map<number, Map<string, HeldLock>>;

  /** Reads those that are stored. @throws CorruptionError, FormatError */
  constructor(db: ClusterDb, { start, end }: RegionRow) {
    this.#byName = new Map();
    this.#byStart = new Map();
    for (const [family, name] of LOCKS_FAMILIES) this.#load(db, family, name, { start, end });
  }

  #load(
    { db }: ClusterDb,
    family: number,
    name: FamilyName,
    { start, end }: Pick<RegionRow, 'start' | 'end'>,
  ): void {
    const iterator = db.iterator({
      columnFamily: name,
      ...(start === undefined ? {} : { gte: start }),
      ...(end === undefined ? {} : { lt: end }),
    });
    try {
      for (let isThere = iterator.first(); isThere; isThere = iterator.next()) {
        this.#add(heldLock(family, iterator.key, iterator.value));
      }
    } finally {
      iterator.close();
    }
  }

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  /** When the oldest transaction began that has locks here; 0: there are none. */
  get oldest(): number {
    let oldest = 0;
    for (const start of this.#byStart.keys()) {
      if (oldest === 0 || start < oldest) oldest = start;
    }
    return oldest;
  }

  find(name: string): HeldLock | undefined {
    return this.#byName.get(name);
  }

  /** Of all rows, in no order. */
  all(): Iterable<[string, HeldLock]> {
    return this.#byName;
  }

  /** Of a transaction. */
  of(start: number): Iterable<[string, HeldLock]> {
    return this.#byStart.get(start) ?? [];
  }

  /** Those of a region that this one has taken in. */
  takeIn(other: RegionLocks): void {
    for (const lock of other.#byName.values()) this.#add(lock);
  }

  /** An applied change of a row of any kind. */
  apply({ kind, family: stored, key, value }: BatchOperation): void {
    const family = LOCKED_FAMILIES.get(stored);
    if (family === undefined) return;
    const name = rowName(family, key as Uint8Array);
    const before = this.#byName.get(name);
    if (before !== undefined) this.#remove(name, before);
    // The bytes of an entry may be large, and the lock stays for longer.
    if (kind === KIND_PUT) this.#add(heldLock(family, (key as Uint8Array).slice(), value));
  }

  /** The region has another range: those of others go. */
  keepWithin({ start, end }: Pick<RegionRow, 'start' | 'end'>): void {
    for (const [name, lock] of [...this.#byName]) {
      if (!isWithin(lock, lock.family, start, end)) this.#remove(name, lock);
    }
  }

  #add(lock: HeldLock): void {
    const name = rowName(lock.family, lock.key);
    this.#byName.set(name, lock);
    const others = this.#byStart.get(lock.start);
    if (others === undefined) this.#byStart.set(lock.start, new Map([[name, lock]]));
    else others.set(name, lock);
  }

  #remove(name: string, { start }: HeldLock): void {
    this.#byName.delete(name);
    const others = this.#byStart.get(start);
    others?.delete(name);
    if (others?.size === 0) this.#byStart.delete(start);
  }
}

function heldLock(family: number, key: Uint8Array, value: Uint8Array): HeldLock {
  const { start, primaryFamily, primaryKey, untilMs } = decodeLock(value, 'a lock');
  return { family, key, start, primaryFamily, primaryKey: primaryKey.slice(), untilMs };
}

/** Is the row of the lock one from `start` up to `end`? undefined: no bound. */
export function isWithin(
  lock: HeldLock,
  family: number,
  start: Uint8Array | undefined,
  end: Uint8Array | undefined,
): boolean {
  if (lock.family !== family) return false;
  if (start !== undefined && compareArrays(lock.key, start) < 0) return false;
  return end === undefined || compareArrays(lock.key, end) < 0;
}
