/**
 * The locks and commit records as the leader sees them when it evaluates a request: the lock table, overlaid with the
 * entries in flight and then with the draft of the next entry.
 */

import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { CommitRecord } from '../../../engine/store-rows/transaction-rows.js';
import type { RowKey, TransactionId } from '../../rpc/messages/txn.js';
import { RowIndex } from '../row-index.js';
import { HeldLock, type LockTable, type TransactionChanges } from './lock-table.js';
import type { Proposals } from './proposals.js';

interface RangeLock {
  readonly transaction: TransactionId;
  readonly ranges: readonly RowRange[];
  /** The lock is dropped at this time of the region, even if its transaction was never resolved here. */
  readonly untilMs: number;
}

export class LockView {
  readonly ranges = new RangeLocks();
  readonly #applied: LockTable;
  readonly #proposals: Proposals;

  constructor(applied: LockTable, proposals: Proposals) {
    this.#applied = applied;
    this.#proposals = proposals;
  }

  /** True if there is certainly no lock, which is the common case. */
  isEmpty(draft: TransactionChanges): boolean {
    return this.#applied.isEmpty && draft.locks.size === 0 && !this.#proposals.hasLocks;
  }

  on({ family, key }: RowKey, draft: TransactionChanges): HeldLock | undefined {
    return this.#current(rowName(family, key), draft);
  }

  #current(name: string, draft: TransactionChanges): HeldLock | undefined {
    if (draft.locks.has(name)) return draft.locks.get(name);
    const pending = this.#proposals.withLock(name);
    return pending === undefined ? this.#applied.find(name) : pending.changes.locks.get(name);
  }

  /** The number of applied locks. */
  get count(): number {
    return this.#applied.size;
  }

  /**
   * Returns all locks except those of the transaction whose startTs is `own`. With `ranges`, it may leave out the locks
   * outside them.
   */
  ofOthers(draft: TransactionChanges, own: number, ranges?: readonly RowRange[]): HeldLock[] {
    const applied = ranges === undefined ? this.#applied.all() : this.#applied.near(ranges);
    const locks = new Map<string, HeldLock | undefined>(applied);
    for (const changes of [...this.#proposals.changes(), draft]) {
      for (const [name, lock] of changes.locks) locks.set(name, lock);
    }
    return [...locks.values()].filter((lock) => lock !== undefined).filter(({ start }) => start !== own);
  }

  /**
   * Yields the locks of the transaction with this startTs, beginning with those on the rows whose `rowName` is in
   * `first`.
   */
  *of(start: number, draft: TransactionChanges, first: readonly string[]): Iterable<HeldLock> {
    const early = new Set([...first, ...draft.lockedBy(start)]);
    for (const changes of this.#proposals.changes()) {
      for (const name of changes.lockedBy(start)) early.add(name);
    }
    for (const name of early) {
      const lock = this.#current(name, draft);
      if (lock?.start === start) yield lock;
    }
    for (const [name] of this.#applied.of(start)) {
      const lock = early.has(name) ? undefined : this.#current(name, draft);
      if (lock?.start === start) yield lock;
    }
  }

  /**
   * A shortcut for `of`. Returns the transaction's lock if that is its only one, and is applied and untouched since.
   */
  onlyLockOf(start: number, draft: TransactionChanges): HeldLock | undefined {
    const lock = this.#applied.onlyLockOf(start);
    if (lock === undefined || draft.lockedBy(start).length > 0) return undefined;
    if (this.#proposals.setsLocksOf(start)) return undefined;
    return this.#current(lock.name, draft) === lock ? lock : undefined;
  }

  /** Returns the encoded lock if an entry in flight sets it. Otherwise the caller reads it from the engine. */
  pending({ name }: HeldLock): Uint8Array | undefined {
    return this.#proposals.withLock(name)?.changes.lockRows.get(name);
  }

  /** Returns the version of the last write in flight to a key, or 0. */
  pendingVersion({ name }: HeldLock): number {
    return this.#proposals.rowNamed(name)?.version ?? 0;
  }

  /** Returns the commit record of a transaction if the draft or an entry in flight writes it. */
  commitRecord(transaction: TransactionId, draft: TransactionChanges): CommitRecord | undefined {
    return draft.commitRecordOf(transaction) ?? this.#proposals.commitRecordOf(transaction);
  }
}

/**
 * The error for a request that runs into a lock. Its details let the client resolve the lock and retry. `nowMs` is the
 * region time.
 */
export function keyLocked(lock: HeldLock, nowMs: number): NokvError {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  return new NokvError('NOKV_KEY_LOCKED', 'Cannot access the key: it is locked by a transaction', {
    details: {
      family: lock.family,
      key: hex(lock.key),
      start: lock.start,
      primaryFamily: lock.primaryFamily,
      primaryKey: hex(lock.primaryKey),
      isOverdue: lock.untilMs <= nowMs,
    },
  });
}

/**
 * Locks on the ranges that prewritten transactions clear. A prewrite locks only the rows that exist, so without these
 * locks another write could insert a row that survives the clear, while the clear deletes that write's rows in another
 * region.
 *
 * The locks exist only in the leader's memory, and a leader change, split or merge can lose them. They are therefore
 * not what makes a clear atomic: the client validates at commitTs that the range has no new rows, and retries
 * otherwise. The locks make that validation succeed under a steady stream of inserts.
 */
class RangeLocks {
  /** By startTs. */
  readonly #locks = new Map<number, RangeLock>();

  add({ startTs, primary }: TransactionId, ranges: readonly RowRange[], untilMs: number): void {
    // The keys are views of a network buffer, which may be large.
    this.#locks.set(startTs, {
      transaction: {
        startTs,
        primary: { family: primary.family, key: new Uint8Array(primary.key) },
      },
      ranges: ranges.map(({ family, start: from, end }) => ({
        family,
        start: from && new Uint8Array(from),
        end: end && new Uint8Array(end),
      })),
      untilMs,
    });
  }

  release(startTs: number): void {
    this.#locks.delete(startTs);
  }

  /** Returns a lock of another transaction that covers one of the rows, in the form of a lock on that row. */
  find(rows: readonly RowKey[], ownStartTs: number, nowMs: number): HeldLock | undefined {
    if (this.#locks.size === 0) return undefined;
    // A write may have 100,000 rows and a lock 1,000 ranges, so comparing all pairs would stall the leader.
    const index = new RowIndex(() => [...rows]);
    for (const [start, { transaction, ranges, untilMs }] of this.#locks) {
      if (untilMs <= nowMs) this.#locks.delete(start);
      if (untilMs <= nowMs || start === ownStartTs) continue;
      let row: RowKey | undefined;
      for (const range of ranges) row ??= index.find(range);
      if (row === undefined) continue;
      const { family: primaryFamily, key: primaryKey } = transaction.primary;
      const record = { startTs: start, primaryFamily, primaryKey, untilMs };
      return new HeldLock(row.family, row.key, { expiresAt: 0, value: undefined, ...record });
    }
    return undefined;
  }
}
