/**
 * Locks as a leader sees them when it decides: those that are applied, with what is in flight on top, and what the entry in the making
 * adds.
 */
import { NokvError } from '../../base/errors.js';
import { locksOf } from '../../engine/key.js';
import type { RowKey } from '../../rpc/messages/calls.js';
import type { OutcomeRow } from '../region/transaction-rows.js';
import type { Proposals } from '../write/proposals.js';
import { type HeldLock, type RegionLocks, type TransactionChanges } from './lock-table.js';
import { rowName } from '../row-name.js';

export class LockView {
  readonly #applied: RegionLocks;
  readonly #proposals: Proposals;

  constructor(applied: RegionLocks, proposals: Proposals) {
    this.#applied = applied;
    this.#proposals = proposals;
  }

  /** Most of the time there are none. */
  isEmpty(draft: TransactionChanges): boolean {
    return this.#applied.isEmpty && draft.locks.size === 0 && !this.#proposals.hasLocks;
  }

  on({ family, key }: RowKey, draft: TransactionChanges): HeldLock | undefined {
    return this.#now(rowName(family, key), draft);
  }

  #now(name: string, draft: TransactionChanges): HeldLock | undefined {
    if (draft.locks.has(name)) return draft.locks.get(name);
    const pending = this.#proposals.withLock(name);
    return pending === undefined ? this.#applied.find(name) : pending.changes.locks.get(name);
  }

  /** All locks, except those of the transaction with the startTs `own`. */
  ofOthers(draft: TransactionChanges, own: number): HeldLock[] {
    const locks = new Map<string, HeldLock | undefined>(this.#applied.all());
    for (const changes of [...this.#proposals.changes(), draft]) {
      for (const [name, lock] of changes.locks) locks.set(name, lock);
    }
    return [...locks.values()]
      .filter((lock) => lock !== undefined)
      .filter(({ start }) => start !== own);
  }

  /** Those of a transaction that will be there, also by what is in flight. */
  of(start: number, draft: TransactionChanges): HeldLock[] {
    const names = new Set(draft.lockedBy(start));
    for (const changes of this.#proposals.changes()) {
      for (const name of changes.lockedBy(start)) names.add(name);
    }
    for (const [name] of this.#applied.of(start)) names.add(name);
    return [...names].flatMap((name) => {
      const lock = this.#now(name, draft);
      return lock?.start === start ? [lock] : [];
    });
  }

  /** The row of a lock that an entry in flight sets; undefined: it is applied. */
  pending({ family, key }: HeldLock): Uint8Array | undefined {
    return this.#proposals.row(locksOf(family), key)?.value;
  }

  /** The version of the last write of a key that is in flight, or 0. */
  pendingVersion({ family, key }: RowKey): number {
    return this.#proposals.row(family, key)?.version ?? 0;
  }

  /** Of a transaction, if it is decided in what is in flight. */
  outcome(start: number, draft: TransactionChanges): OutcomeRow | undefined {
    const inDraft = draft.outcomes.get(start);
    if (inDraft !== undefined) return inDraft;
    for (const { outcomes } of this.#proposals.changes()) {
      const found = outcomes.get(start);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}

/** Who meets a lock finds out what became of its transaction, and comes again. `nowMs`: the time of the region. */
export function keyLocked(lock: HeldLock, nowMs: number): NokvError {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  return new NokvError('NOKV_KEY_LOCKED', 'Cannot go on: a transaction is about to write the key', {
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
