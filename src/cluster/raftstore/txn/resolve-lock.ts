/**
 * Commit records, and the resolution of locks according to them. Commit, rollback and check-txn-status all end here.
 *
 * The commit record of a transaction is stored under its primary key at version startTs. It holds commitTs, or 0 for a
 * rollback, and it is written only once. A step resolves a limited number of locks, so a region may hold both the
 * record and locks of a transaction. The record then decides those locks, as it does in other regions. See prewrite.ts
 * for the whole protocol.
 */

import { assert } from '../../../base/assert.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { SimulationHooks } from '../../../base/simulation.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { commitRecordsOf, locksOf, ROW_FAMILIES } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import {
  decodeLock,
  decodeCommitRecord,
  encodeCommitRecord,
  type LockRecord,
  type CommitRecord,
} from '../../../engine/store-rows/transaction-rows.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { TransactionId } from '../../rpc/messages/txn.js';
import type { HeldLock } from '../mvcc/lock-table.js';
import type { LockView } from '../mvcc/lock-view.js';
import { deletion, type EntryDraft, type WriteEvaluator } from '../mvcc/write-evaluator.js';
import type { RegionMeta } from '../region/metadata.js';
import { UNNAMED } from '../row-name.js';
import type { TxnLimits } from './limits.js';

/** The state on which the leader evaluates one step of a transaction. */
export interface TxnContext {
  readonly db: ClusterDb;
  readonly locks: LockView;
  readonly writes: WriteEvaluator;
  readonly region: RegionMeta;
  /** The log entry to which the step adds its row changes. */
  readonly draft: EntryDraft;
  readonly limits: TxnLimits;
  readonly simulation?: SimulationHooks | undefined;
  /** The key that the request names. Its locks are resolved first, because a client may be waiting for them. */
  readonly firstKey?: Uint8Array | undefined;
}

/** The response to every step except prewrite. `version` is the commitTs of a committed transaction. */
export type TxnStatus = Extract<Result, { readonly kind: 'resolve' }>;

export const UNDECIDED: TxnStatus = { kind: 'resolve', state: 'open', commitTs: 0 };
const ROLLED_BACK: TxnStatus = { kind: 'resolve', state: 'rolled-back', commitTs: 0 };

/**
 * Returns the commit record of a transaction, whether it is applied or only proposed. Requires that the region holds
 * the primary key.
 */
export function readCommitRecord(
  { db, locks, draft }: TxnContext,
  transaction: TransactionId,
): CommitRecord | undefined {
  const { startTs, primary } = transaction;
  const proposed = locks.commitRecord(transaction, draft.changes);
  if (proposed !== undefined) return proposed;
  // The expiry time of a record is meant only for compaction, so this read ignores it by passing a time of 1 ms.
  const bytes = db.reader.get(commitRecordsOf(primary.family), primary.key, 1, startTs);
  const stored = bytes === undefined ? undefined : decodeCommitRecord(bytes, 'a commit record');
  return stored?.startTs === startTs ? stored : undefined;
}

/** Returns the lock on the primary key if it belongs to this transaction. */
export function primaryLockOf({ locks, draft }: TxnContext, { startTs, primary }: TransactionId): HeldLock | undefined {
  const lock = locks.on(primary, draft.changes);
  return lock?.start === startTs ? lock : undefined;
}

/** Reads the full row of a lock. The lock table in memory lacks the value that the transaction writes. */
export function readLockRow(context: TxnContext, lock: HeldLock): LockRecord | undefined {
  return findLockRow(context, lock)?.row;
}

/**
 * Like `readLockRow`. The version is that of the entry which has set the lock, or Infinity if that entry is not applied
 * yet.
 */
function findLockRow(
  { db, locks, draft }: TxnContext,
  lock: HeldLock,
): { readonly row: LockRecord; readonly version: number } | undefined {
  const pending = draft.changes.lockRows.get(lock.name) ?? locks.pending(lock);
  const bytes = pending ?? db.reader.getPooled(locksOf(lock.family), lock.key, 1);
  if (bytes === undefined) return undefined;
  // The reader keeps the version of its last read only, so no other read may come in between.
  const version = pending === undefined ? db.reader.version : Infinity;
  const row = decodeLock(bytes, 'a lock');
  assert(row.startTs === lock.start, 'resolve-lock: a stored lock belongs to its transaction');
  return { row, version };
}

/**
 * Decides a transaction: writes its commit record and resolves its locks in this region. A `commitTs` of 0 rolls it
 * back.
 */
export function decide(context: TxnContext, transaction: TransactionId, commitTs: number): TxnStatus {
  const { draft } = context;
  const { startTs } = transaction;
  assert(commitTs === 0 || commitTs > startTs, 'resolve-lock: commitTs is above startTs');
  const resolutions = readResolutions(context, transaction, commitTs, false);
  draft.changes.decide(transaction, commitTs);
  draft.add(commitRecordPut(transaction, commitTs), UNNAMED);
  return addResolutions(context, startTs, commitTs, resolutions);
}

export function commitRecordPut({ startTs, primary }: TransactionId, commitTs: number): BatchOperation {
  return {
    kind: KIND_PUT,
    family: commitRecordsOf(primary.family),
    key: primary.key,
    value: encodeCommitRecord({ startTs, commitTs }),
    // Compaction drops the record with the MVCC history of its time. By then no region holds a lock of the transaction.
    expiresAt: wallMsOf(startTs) + 1,
    version: startTs,
  };
}

/**
 * Removes as many locks of a transaction in this region as one step may, and writes their values at `commitTs` unless
 * that is 0.
 */
export function resolveLocks(context: TxnContext, transaction: TransactionId, commitTs: number): TxnStatus {
  const resolutions = readResolutions(context, transaction, commitTs, true);
  return addResolutions(context, transaction.startTs, commitTs, resolutions);
}

/** A lock to remove, with its row if the row's value is to be written. */
interface Resolution {
  readonly lock: HeldLock;
  readonly stored: LockRecord | undefined;
}

interface Resolutions {
  readonly list: readonly Resolution[];
  /** True if the transaction has further locks in this region. */
  readonly hasMore: boolean;
}

/**
 * Does all reads of a step before the draft changes, so that a read that fails leaves no half of a commit in the draft.
 * `mayBeRepeated` is true if the region may have committed the transaction before.
 */
function readResolutions(
  context: TxnContext,
  { startTs, primary }: TransactionId,
  commitTs: number,
  mayBeRepeated: boolean,
): Resolutions {
  const { step } = context.limits;
  const list: Resolution[] = [];
  let bytes = 0;
  for (const lock of locksInOrder(context, startTs)) {
    // A user may decide the transactions whose primary key it can write. A startTs alone must not reach the locks of
    // other users.
    if (lock.primaryFamily !== primary.family || compareArrays(lock.primaryKey, primary.key) !== 0) continue;
    if (list.length >= step.rows || bytes >= step.bytes) return { list, hasMore: true };
    const found = commitTs > 0 ? findLockRow(context, lock) : undefined;
    const stored = found?.row;
    // Before the first commit, a duplicate can add locks only for the deletions of a range clear. No version of a
    // locked key is above that of its lock, so a lock below commitTs is genuine.
    const mayBeLate =
      found !== undefined && found.version >= commitTs && (mayBeRepeated || found.row.value === undefined);
    const isLate = mayBeLate && isLateLock(context, lock, commitTs);
    list.push({ lock, stored: isLate ? undefined : stored });
    bytes += lock.key.length + (stored?.value?.length ?? 0);
  }
  return { list, hasMore: false };
}

/** Returns the locks of a transaction in this region, beginning with those on the key that the request names. */
function locksInOrder({ locks, draft, firstKey: key }: TxnContext, startTs: number): Iterable<HeldLock> {
  const only = locks.onlyLockOf(startTs, draft.changes);
  if (only !== undefined) return [only];
  const first = key === undefined ? [] : ROW_FAMILIES.map((family) => rowName(family, key));
  return locks.of(startTs, draft.changes, first);
}

function addResolutions(
  { locks, draft }: TxnContext,
  startTs: number,
  commitTs: number,
  { list, hasMore }: Resolutions,
): TxnStatus {
  locks.ranges.release(startTs);
  for (const { lock, stored } of list) {
    const { family, key, name } = lock;
    if (stored?.value !== undefined) {
      const { value, expiresAt } = stored;
      draft.add({ kind: KIND_PUT, family, key, value, expiresAt, version: commitTs }, name);
    } else if (stored !== undefined) {
      draft.add(deletion(family, key, commitTs), name);
    }
    draft.add(deletion(locksOf(family), key, draft.version), UNNAMED);
    draft.changes.locks.set(name, undefined);
  }
  const status: TxnStatus = commitTs === 0 ? ROLLED_BACK : { kind: 'resolve', state: 'committed', commitTs };
  return hasMore ? { ...status, hasMore } : status;
}

/**
 * True for a lock that a delayed duplicate of a prewrite has set after the commit. A region without the primary key has
 * no commit record by which it could refuse that prewrite. The duplicate of a range clear can also arrive before the
 * commit, and lock a row that was inserted after commitTs. The key of a genuine lock has no version at or above
 * commitTs.
 */
function isLateLock({ db, locks, draft }: TxnContext, lock: HeldLock, commitTs: number): boolean {
  const { family, key, name } = lock;
  const newest = Math.max(db.reader.newestVersion(family, key), locks.pendingVersion(lock));
  if (newest >= commitTs) return true;
  // The draft can hold a write of a locked key only if it also holds the lock.
  if (!draft.changes.lockRows.has(name)) return false;
  return draft.operations.some((one) => one.version >= commitTs && rowName(one.family, one.key as Uint8Array) === name);
}
