/**
 * The locks and commit records as the leader sees them when it evaluates a request: the lock table, overlaid with the entries in
 * flight and then with the draft of the next entry.
 */
import { NokvError } from '../../base/errors.js';
import { locksOf } from '../../engine/key.js';
import type { RowKey } from '../../rpc/messages/txn.js';
import type { CommitRecord } from '../region/transaction-rows.js';
import type { Proposals } from '../write/proposals.js';
import { type HeldLock, type LockTable, type TransactionChanges } from './lock-table.js';
import { RangeLocks } from './range-locks.js';
import { rowName } from '../row-name.js';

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

  /** Returns all locks except those of the transaction whose startTs is `own`. */
  ofOthers(draft: TransactionChanges, own: number): HeldLock[] {
    const locks = new Map<string, HeldLock | undefined>(this.#applied.all());
    for (const changes of [...this.#proposals.changes(), draft]) {
      for (const [name, lock] of changes.locks) locks.set(name, lock);
    }
    return [...locks.values()]
      .filter((lock) => lock !== undefined)
      .filter(({ start }) => start !== own);
  }

  /** Returns the locks of the transaction with this startTs. */
  of(start: number, draft: TransactionChanges): HeldLock[] {
    const names = new Set(draft.lockedBy(start));
    for (const changes of this.#proposals.changes()) {
      for (const name of changes.lockedBy(start)) names.add(name);
    }
    for (const [name] of this.#applied.of(start)) names.add(name);
    return [...names].flatMap((name) => {
      const lock = this.#current(name, draft);
      return lock?.start === start ? [lock] : [];
    });
  }

  /** Returns the encoded lock if an entry in flight sets it. Otherwise the caller reads it from the engine. */
  pending({ family, key }: HeldLock): Uint8Array | undefined {
    return this.#proposals.row(locksOf(family), key)?.value;
  }

  /** Returns the version of the last write in flight to a key, or 0. */
  pendingVersion({ family, key }: RowKey): number {
    return this.#proposals.row(family, key)?.version ?? 0;
  }

  /** Returns the commit record of a transaction if the draft or an entry in flight writes it. */
  commitRecord(start: number, draft: TransactionChanges): CommitRecord | undefined {
    const inDraft = draft.commitRecords.get(start);
    if (inDraft !== undefined) return inDraft;
    for (const { commitRecords } of this.#proposals.changes()) {
      const found = commitRecords.get(start);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}

/**
 * The error for a request that runs into a lock. Its details let the client resolve the lock and retry. `nowMs` is the region
 * time.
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
