/**
 * What a leader makes of transactions over several regions: it locks rows, and later turns locks into rows, or drops them. The region of
 * the primary row decides which, once, and keeps the outcome beside that row. All of this may be asked again: what was done is found.
 */
import { ConflictError, TimeoutError } from '../../base/errors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { KIND_PUT } from '../../engine/entry.js';
import { locksOf, outcomesOf } from '../../engine/key.js';
import type {
  LockCall,
  Result,
  RowKey,
  SettleCall,
  TransactionId,
} from '../../rpc/messages/calls.js';
import { holdsKey } from '../region/contains.js';
import type { RegionRow } from '../region/metadata.js';
import { wallMsOf } from '../region/timestamp.js';
import {
  decodeLock,
  decodeOutcome,
  encodeLock,
  encodeOutcome,
  type LockRow,
  type OutcomeRow,
} from '../region/transaction-rows.js';
import type { LockView } from './lock-view.js';
import type { HeldLock } from './lock-table.js';
import { mustHoldKey } from '../region-range.js';
import { rowName } from '../row-name.js';
import { deletion, type EntryDraft, expiryOf, type WriteDecider } from '../write/write-decider.js';

/** A lock is overdue after this, if nobody extends it: who commits needs some milliseconds, or has died. */
export const LOCK_MS = 5_000;

type Settled = Extract<Result, { readonly kind: 'settle' }>;

const OPEN: Settled = { kind: 'settle', state: 'open', version: 0 };
const ROLLED_BACK: Settled = { kind: 'settle', state: 'rolled-back', version: 0 };

export class TransactionDecider {
  readonly #db: ClusterDb;
  readonly #locks: LockView;
  readonly #writes: WriteDecider;

  constructor(db: ClusterDb, locks: LockView, writes: WriteDecider) {
    this.#db = db;
    this.#locks = locks;
    this.#writes = writes;
  }

  /** @throws ConflictError for one that began too long ago, or is over; as WriteDecider.decide */
  lock(call: LockCall, draft: EntryDraft, row: RegionRow): Result {
    const { transaction } = call;
    const { start, primary } = transaction;
    const isOver = holdsKey(row, primary.key) && this.#outcome(transaction, draft) !== undefined;
    if (isOver || start <= row.safePoint) throw tooLate(start);
    this.#writes.mustBeFree(call, draft, start);
    const unmet = this.#writes.firstUnmet(call, draft, row);
    if (unmet >= 0) return { kind: 'lock', unmet, version: 0 };
    const untilMs = draft.timeMs + LOCK_MS;
    const common = { start, primaryFamily: primary.family, primaryKey: primary.key, untilMs };
    for (const operation of this.#writes.operationsOf(call, draft, row)) {
      const isPut = operation.type === 'put';
      this.#put(draft, operation, {
        ...common,
        value: isPut ? operation.value : undefined,
        expiresAt: isPut ? expiryOf(operation, draft.timeMs) : 0,
      });
    }
    return { kind: 'lock', unmet, version: draft.version };
  }

  settle(call: SettleCall, draft: EntryDraft, row: RegionRow): Result {
    const { transaction, step, version } = call;
    mustHoldKey(row, call.key);
    // The others do what the region of the primary row has decided.
    if (!holdsKey(row, transaction.primary.key)) {
      if (step === 'ask' || step === 'extend') mustHoldKey(row, transaction.primary.key);
      return this.#carryOut(transaction, version, draft);
    }
    const outcome = this.#outcome(transaction, draft);
    // A lock may have come late.
    if (outcome !== undefined) return this.#carryOut(transaction, outcome.version, draft);
    const lock = this.#locks.on(transaction.primary, draft.changes);
    const isLocked = lock?.start === transaction.start;
    if (step === 'extend') {
      // A heartbeat may overtake the prewrite of the primary key, so it never decides anything.
      const stored = isLocked ? this.#stored(lock, draft) : undefined;
      if (stored !== undefined) {
        this.#put(draft, transaction.primary, { ...stored, untilMs: draft.timeMs + LOCK_MS });
      }
      return OPEN;
    }
    if (!isLocked && transaction.start <= row.safePoint) {
      // Compaction may have dropped a commit record this old, so its absence proves nothing to a client that repeats its commit.
      if (step === 'commit') throw commitRecordGone();
      // A record outlives every lock of its transaction, so a lock that is left was not committed. A rollback record must not be
      // written here, because it could take the place of a dropped commit record.
      return this.#carryOut(transaction, 0, draft);
    }
    if (step === 'commit' && isLocked && version > row.safePoint) {
      return this.#decide(transaction, version, draft);
    }
    if (step === 'ask' && (isLocked ? lock.untilMs > draft.timeMs : !call.isOverdue)) return OPEN;
    return this.#decide(transaction, 0, draft);
  }

  /** `version` 0: it is rolled back. */
  #decide(transaction: TransactionId, version: number, draft: EntryDraft): Settled {
    const { start, primary } = transaction;
    const outcome = { start, version };
    draft.changes.outcomes.set(start, outcome);
    draft.add({
      kind: KIND_PUT,
      family: outcomesOf(primary.family),
      key: primary.key,
      value: encodeOutcome(outcome),
      // It goes with the history of its time: by then no region has a lock of it.
      expiresAt: wallMsOf(start) + 1,
      version: start,
    });
    return this.#carryOut(transaction, version, draft, false);
  }

  /** Commits the locks of a transaction at `version`, or drops them if that is 0. `mayBeLate`: it may have been committed here before. */
  #carryOut(
    { start }: TransactionId,
    version: number,
    draft: EntryDraft,
    mayBeLate = true,
  ): Settled {
    for (const lock of this.#locks.of(start, draft.changes)) {
      const { family, key } = lock;
      const isWritten = version > 0 && !(mayBeLate && this.#isLate(lock, version, draft));
      const stored = isWritten ? this.#stored(lock, draft) : undefined;
      if (stored?.value !== undefined) {
        const { value, expiresAt } = stored;
        draft.add({ kind: KIND_PUT, family, key, value, expiresAt, version });
      } else if (stored !== undefined) draft.add(deletion(family, key, version));
      draft.add(deletion(locksOf(family), key, draft.version));
      draft.changes.locks.set(rowName(family, key), undefined);
    }
    return settledAs({ start, version });
  }

  /**
   * True for a lock that a delayed copy of a prewrite has set after the commit. A region without the primary key has no record by which
   * it could refuse that prewrite. The key of a genuine lock has no version from commitTs on.
   */
  #isLate(lock: HeldLock, commitTs: number, draft: EntryDraft): boolean {
    const { family, key } = lock;
    const newest = Math.max(
      this.#db.reader.newestVersion(family, key),
      this.#locks.pendingVersion(lock),
    );
    if (newest >= commitTs) return true;
    // The draft can hold a write of a locked key only if it also holds the lock.
    const name = rowName(family, key);
    if (!draft.lockRows.has(name)) return false;
    return draft.operations.some(
      (one) => one.version >= commitTs && rowName(one.family, one.key as Uint8Array) === name,
    );
  }

  /** Decided already, applied or in flight. */
  #outcome({ start, primary }: TransactionId, draft: EntryDraft): OutcomeRow | undefined {
    const pending = this.#locks.outcome(start, draft.changes);
    if (pending !== undefined) return pending;
    // Expiry is for compaction alone.
    const bytes = this.#db.reader.get(outcomesOf(primary.family), primary.key, 1, start);
    const stored = bytes === undefined ? undefined : decodeOutcome(bytes, 'an outcome');
    return stored?.start === start ? stored : undefined;
  }

  #stored(lock: HeldLock, draft: EntryDraft): LockRow | undefined {
    const { family, key } = lock;
    const inDraft = draft.lockRows.get(rowName(family, key));
    const bytes =
      inDraft ?? this.#locks.pending(lock) ?? this.#db.reader.get(locksOf(family), key, 1);
    return bytes === undefined ? undefined : decodeLock(bytes, 'a lock');
  }

  #put(draft: EntryDraft, { family, key }: RowKey, lock: LockRow): void {
    const { version } = draft;
    const value = encodeLock(lock);
    draft.add({ kind: KIND_PUT, family: locksOf(family), key, value, expiresAt: 0, version });
    const { start, primaryFamily, primaryKey, untilMs } = lock;
    const held = { family, key, start, primaryFamily, primaryKey, untilMs };
    const name = rowName(family, key);
    draft.changes.lock(name, held);
    draft.lockRows.set(name, value);
  }
}

const settledAs = ({ version }: OutcomeRow): Settled =>
  version === 0 ? ROLLED_BACK : { kind: 'settle', state: 'committed', version };

function commitRecordGone(): TimeoutError {
  const message = 'Cannot say whether the transaction is committed: it began too long ago';
  return new TimeoutError(message, { outcome: 'unknown', retryable: false });
}

/** The transaction has to begin anew, at a later timestamp. */
export function tooLate(startTs: number): ConflictError {
  return new ConflictError({ reason: 'history', key: null, startTs, conflictTs: 0 });
}
