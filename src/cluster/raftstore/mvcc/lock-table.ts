/**
 * The lock table: an in-memory index of the Percolator locks that a replica has applied. The locks themselves are rows
 * in the engine, and the values that they will write stay there. Every replica keeps a table. It is normally small, but
 * a large transaction can add a million locks, so no regular request may walk all of them.
 */

import { LOCKS_FAMILIES } from '../../../base/arguments/families.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import { CorruptionError, IoError } from '../../../base/errors.js';
import { containsKey, type RowRange, type UserRange } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { unreadableFileOf } from '../../../engine/corruption/bad-sectors.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { locksOf, ROW_FAMILIES } from '../../../engine/key.js';
import type { FamilyName } from '../../../engine/options.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { encodedRangeOf } from '../../../engine/region/lost-ranges.js';
import { type CommitRecord, decodeLock, type LockRecord } from '../../../engine/store-rows/transaction-rows.js';
import type { RowKey, TransactionId } from '../../rpc/messages/txn.js';
import type { RegionMeta } from '../region/metadata.js';

const GROUP_LOCKS_MAX = 1024;
const NO_NAMES: readonly string[] = [];

/**
 * A locked key, and the transaction that holds the lock. `start` is the transaction's startTs.
 *
 * This is a class because V8 can change the layout of an object literal when one of its numbers first exceeds 31 bits.
 * Optimized code then keeps creating the old layout, and every function that reads a lock has to convert it and stays
 * unoptimized.
 */
export class HeldLock {
  readonly family: number;
  readonly key: Uint8Array;
  /** The `rowName` of the key. */
  readonly name: string;
  readonly start: number;
  readonly primaryFamily: number;
  readonly primaryKey: Uint8Array;
  /** The region time at which the lock expires, in wall milliseconds. */
  readonly untilMs: number;
  /**
   * The expiry time of the value that the commit stores, or 0 for never. It is undefined if the commit deletes the key.
   */
  readonly putExpiresAt: number | undefined;

  constructor(family: number, key: Uint8Array, record: LockRecord, primaryKey = record.primaryKey) {
    this.family = family;
    this.key = key;
    this.name = rowName(family, key);
    this.start = record.startTs;
    this.primaryFamily = record.primaryFamily;
    this.primaryKey = primaryKey;
    this.untilMs = record.untilMs;
    this.putExpiresAt = record.value && record.expiresAt;
  }
}

interface LockGroup<Lock> {
  readonly family: number;
  /** The least and the greatest key that the group has ever had. */
  least: Uint8Array;
  greatest: Uint8Array;
  /** By `rowName`. */
  readonly locks: Map<string, Lock>;
}

/** The changes that a draft or an entry in flight makes to locks and commit records. */
export class TransactionChanges {
  /** By the `rowName` of the key. A value of undefined means that the entry removes the lock. */
  readonly locks = new Map<string, HeldLock | undefined>();
  /**
   * The encoded locks that the entry sets, by the `rowName` of the key. They stay here if the entry also removes them.
   */
  readonly lockRows = new Map<string, Uint8Array>();
  /**
   * The commit records by startTs. A client can send the startTs of another client, so each also has its primary key.
   */
  readonly #records = new Map<number, { primary: RowKey; record: CommitRecord }[]>();
  /** The `rowName` of each key that the entry locks, by startTs. */
  readonly #names = new Map<number, string[]>();

  /** `row` is the encoded lock. */
  lock(lock: HeldLock, row: Uint8Array): void {
    const { name } = lock;
    this.locks.set(name, lock);
    this.lockRows.set(name, row);
    const names = this.#names.get(lock.start);
    if (names === undefined) this.#names.set(lock.start, [name]);
    else names.push(name);
  }

  /** Returns the rows that the entry locks for a transaction, including those that it unlocks again. */
  lockedBy(start: number): readonly string[] {
    return this.#names.get(start) ?? NO_NAMES;
  }

  /** Adds the commit record of a transaction. A `commitTs` of 0 means a rollback. */
  decide({ startTs, primary }: TransactionId, commitTs: number): void {
    const own = { primary, record: { startTs, commitTs } };
    const others = this.#records.get(startTs);
    if (others === undefined) this.#records.set(startTs, [own]);
    else others.push(own);
  }

  commitRecordOf({ startTs, primary: { family, key } }: TransactionId): CommitRecord | undefined {
    return this.#records
      .get(startTs)
      ?.find(({ primary }) => primary.family === family && compareArrays(primary.key, key) === 0)?.record;
  }

  get isEmpty(): boolean {
    return this.locks.size + this.#records.size === 0;
  }
}

/** Maps each column family of locks to the family whose rows it locks. */
const LOCKED_FAMILIES: ReadonlyMap<number, number> = new Map(ROW_FAMILIES.map((family) => [locksOf(family), family]));

/**
 * A read error may pass. After this many, the replica refuses its rows until the file is repaired (repair/repair.ts).
 */
const LOAD_ATTEMPTS = 3;
/** With more ranges than this, comparing each with a group costs more than taking the group's locks. */
const COMPARED_RANGES_MAX = 256;

export class LockTable {
  /** The group of each lock, by `rowName`. */
  readonly #byName = new Map<string, LockGroup<HeldLock>>();
  readonly #byStart = new Map<number, LockGroups<HeldLock>>();

  /**
   * Loads the region's locks from the engine. If some are unreadable, all rows of the region count as lost.
   * @throws FormatError, IoError
   */
  constructor(db: ClusterDb, { start, end, state }: RegionMeta) {
    // An uninitialized peer has no bounds, but it has no rows either.
    if (state !== 'live') return;
    for (let attempt = 1; attempt <= LOAD_ATTEMPTS; attempt++) {
      try {
        for (const [family, name] of LOCKS_FAMILIES) this.#load(db, family, name, { start, end });
        return;
      } catch (cause) {
        const error = cause instanceof IoError ? unreadableFileOf(cause) : cause;
        if (!(error instanceof CorruptionError)) throw cause;
        if (attempt === LOAD_ATTEMPTS) db.lost.add([encodedRangeOf({ start, end })], error, false);
        db.salvager.report(error);
      }
    }
  }

  #load({ db }: ClusterDb, family: number, name: FamilyName, { start, end }: UserRange): void {
    const iterator = db.iterator({
      columnFamily: name,
      ...(start === undefined ? {} : { gte: start }),
      ...(end === undefined ? {} : { lt: end }),
    });
    try {
      for (let isThere = iterator.first(); isThere; isThere = iterator.next()) {
        this.#add(this.#decode(family, iterator.key, iterator.value));
      }
    } finally {
      iterator.close();
    }
  }

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  get size(): number {
    return this.#byName.size;
  }

  /** The lowest startTs of all locks, or 0 if there are none. */
  get oldest(): number {
    let oldest = 0;
    for (const start of this.#byStart.keys()) {
      if (oldest === 0 || start < oldest) oldest = start;
    }
    return oldest;
  }

  find(name: string): HeldLock | undefined {
    return this.#byName.get(name)?.locks.get(name);
  }

  /** Yields all locks with their `rowName`, in no particular order. */
  *all(): Iterable<[string, HeldLock]> {
    for (const start of this.#byStart.keys()) yield* this.of(start);
  }

  /** Yields the locks of the transaction with this startTs. */
  *of(start: number): Iterable<[string, HeldLock]> {
    for (const { locks } of this.#byStart.get(start)?.groups ?? []) yield* locks;
  }

  /** Returns the number of locks of the transaction with this startTs. */
  countOf(start: number): number {
    let count = 0;
    for (const { locks } of this.#byStart.get(start)?.groups ?? []) count += locks.size;
    return count;
  }

  /** Returns the lock of the transaction with this startTs if it has exactly one. */
  onlyLockOf(start: number): HeldLock | undefined {
    return this.#byStart.get(start)?.only;
  }

  /** Yields one lock of each transaction. */
  *onePerTransaction(): Iterable<HeldLock> {
    for (const start of this.#byStart.keys()) {
      const [first] = this.of(start);
      if (first !== undefined) yield first[1];
    }
  }

  /** Yields the locks in the ranges, and possibly others. */
  *near(ranges: readonly RowRange[]): Iterable<[string, HeldLock]> {
    const isAll = ranges.length > COMPARED_RANGES_MAX;
    for (const { groups } of this.#byStart.values()) {
      for (const group of groups) if (isAll || ranges.some((range) => mayOverlap(group, range))) yield* group.locks;
    }
  }

  /** Returns a lock of the oldest transaction that has one in the range, and whose startTs is greater than `above`. */
  oldestIn(range: RowRange, above = 0): HeldLock | undefined {
    let oldest: HeldLock | undefined;
    for (const [start, { groups }] of this.#byStart) {
      if (start <= above) continue;
      if (oldest === undefined || start < oldest.start) oldest = firstIn(groups, range) ?? oldest;
    }
    return oldest;
  }

  /** Adds the locks of a region that is merged into this one. */
  absorb(other: LockTable): void {
    for (const [, lock] of other.all()) this.#add(lock);
  }

  /** Updates the table for an applied row change. Changes outside the lock families are ignored. */
  apply({ kind, family: stored, key, value }: BatchOperation): void {
    const family = LOCKED_FAMILIES.get(stored);
    if (family === undefined) return;
    // The key is copied, so that the lock does not keep the buffer of a large entry alive.
    if (kind === KIND_PUT) this.#add(this.#decode(family, new Uint8Array(key as Uint8Array), value));
    else this.#remove(rowName(family, key as Uint8Array));
  }

  /** Drops the locks outside the region's range after a split. */
  keepWithin({ start, end }: UserRange): void {
    for (const [name, lock] of this.all()) {
      if (!containsKey({ start, end }, lock.key)) this.#remove(name);
    }
  }

  /** Adds a lock in place of any other lock on its row. */
  #add(lock: HeldLock): void {
    const { name } = lock;
    this.#remove(name);
    let own = this.#byStart.get(lock.start);
    if (own === undefined) this.#byStart.set(lock.start, (own = new LockGroups(lock.primaryKey)));
    this.#byName.set(name, own.add(name, lock));
  }

  #remove(name: string): void {
    const group = this.#byName.get(name);
    if (group === undefined) return;
    const { start } = group.locks.get(name) as HeldLock;
    const own = this.#byStart.get(start) as LockGroups<HeldLock>;
    this.#byName.delete(name);
    own.remove(name, group);
    if (own.groups.size === 0) this.#byStart.delete(start);
  }

  #decode(family: number, key: Uint8Array, value: Uint8Array): HeldLock {
    const record = decodeLock(value, 'a lock');
    const shared = this.#byStart.get(record.startTs)?.primaryKey;
    const isShared = shared !== undefined && compareArrays(shared, record.primaryKey) === 0;
    return new HeldLock(family, key, record, isShared ? shared : new Uint8Array(record.primaryKey));
  }
}

function firstIn(groups: Iterable<LockGroup<HeldLock>>, range: RowRange): HeldLock | undefined {
  for (const group of groups) {
    if (!mayOverlap(group, range)) continue;
    for (const lock of group.locks.values()) {
      if (lock.family === range.family && containsKey(range, lock.key)) return lock;
    }
  }
  return undefined;
}

/**
 * The locks of one transaction in a region. They are kept in groups, each with the bounds of its keys. A large
 * transaction prewrites in key order, so its groups hardly overlap, and a search for a range looks into few of them.
 */
export class LockGroups<Lock extends RowKey> {
  /** No group is empty. */
  readonly groups = new Set<LockGroup<Lock>>();
  #last: LockGroup<Lock> | undefined = undefined;

  /** The locks of a transaction share this one copy of its primary key. */
  constructor(readonly primaryKey: Uint8Array) {}

  /** The lock of a transaction that has exactly one. */
  get only(): Lock | undefined {
    const isAlone = this.groups.size === 1 && this.#last?.locks.size === 1;
    return isAlone ? this.#last?.locks.values().next().value : undefined;
  }

  /** Adds a lock, and returns its group. */
  add(name: string, lock: Lock): LockGroup<Lock> {
    const { family, key } = lock;
    let group = this.#last;
    if (group?.family !== family || group.locks.size >= GROUP_LOCKS_MAX) {
      group = this.#last = { family, least: key, greatest: key, locks: new Map() };
      this.groups.add(group);
    } else if (compareArrays(key, group.greatest) > 0) {
      group.greatest = key;
    } else if (compareArrays(key, group.least) < 0) {
      group.least = key;
    }
    group.locks.set(name, lock);
    return group;
  }

  remove(name: string, group: LockGroup<Lock>): void {
    group.locks.delete(name);
    if (group.locks.size > 0) return;
    this.groups.delete(group);
    if (this.#last === group) this.#last = undefined;
  }
}

/** False if the group certainly has no lock in the range. */
export function mayOverlap(group: LockGroup<unknown>, { family, start, end }: RowRange): boolean {
  if (group.family !== family) return false;
  if (start !== undefined && compareArrays(group.greatest, start) < 0) return false;
  return end === undefined || compareArrays(group.least, end) < 0;
}
