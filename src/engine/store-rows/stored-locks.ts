/**
 * Decides the transactions that have locks in a store's workdir, from that workdir alone. A client is told of a commit
 * as soon as the commit record is written, so the other writes of an acknowledged transaction may exist only in locks.
 * Whatever reads the rows of a store without running the store must therefore add these writes, and refuse the keys
 * that it cannot decide (read-state/locks-in-doubt.ts).
 *
 * A transaction has committed if its commit record says so, or if the store has already turned another of its locks
 * into a row.
 */

import { LOCKS_FAMILIES } from '../../base/arguments/families.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { UserRange } from '../../base/key-range.js';
import { MIB, SEQ_MAX } from '../../base/limits.js';
import type { BatchOperation } from '../batch.js';
import { KIND_DELETE, KIND_PUT } from '../entry.js';
import { keyAfter } from '../key-range.js';
import { commitRecordsOf, locksOf, ROW_FAMILIES } from '../key.js';
import { type ChangesHost, ChangesSince, rangeIn, type RowChange } from '../read/changes-since.js';
import type { DbIterator } from '../read/db-iterator.js';
import type { EntryReader } from '../read/entry-reader.js';
import type { ScanOptions } from '../requests.js';
import { decodeCommitRecord, decodeLock, type LockRecord } from './transaction-rows.js';

export interface StoredLock extends LockRecord {
  readonly family: number;
  readonly key: Uint8Array;
}

export interface DecidedLocks {
  readonly all: readonly StoredLock[];
  /** The writes that the locks of committed transactions hold. Each has the commitTs as its version. */
  readonly writes: readonly (BatchOperation & { readonly key: Uint8Array })[];
  /** The locks of transactions whose outcome this store does not know. */
  readonly undecided: readonly StoredLock[];
}

/** The reads that decide locks. */
interface LockSource {
  readonly workdir: string;
  readonly parts: Pick<ChangesHost, 'valueLog'>;
  iterator(options: ScanOptions): DbIterator;
  entryReader(): EntryReader;
}

const ALL_KEYS: UserRange = { start: undefined, end: undefined };
const WALK_BYTES = 64 * MIB;

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
/**
 * Names the transaction of a lock. The primary key is part of the name, because a client can send the startTs of
 * another client.
 */
const transactionName = ({ startTs, primaryFamily, primaryKey }: LockRecord): string =>
  `${startTs} ${primaryFamily} ${textOf(primaryKey)}`;

/** @throws CorruptionError, FormatError, IoError */
export function decideLocks(db: LockSource): DecidedLocks {
  const [all, reader] = [readLocks(db), db.entryReader()];
  /** The commitTs by `transactionName`. It is 0 after a rollback. */
  const outcomes = new Map<string, number>();
  /** The startTs of each transaction without a commit record, by `transactionName`. */
  const open = new Map<string, number>();
  for (const lock of all) {
    const [transaction, { startTs, primaryFamily, primaryKey }] = [transactionName(lock), lock];
    if (outcomes.has(transaction) || open.has(transaction)) continue;
    // The time of 1 ms makes the read ignore the expiry of the record, which is meant only for compaction.
    const bytes = reader.get(commitRecordsOf(primaryFamily), primaryKey, 1, startTs);
    const record = bytes && decodeCommitRecord(bytes, db.workdir);
    if (record?.startTs === startTs) outcomes.set(transaction, record.commitTs);
    else open.set(transaction, startTs);
  }
  for (const family of open.size === 0 ? [] : ROW_FAMILIES) findCommits(db, family, open, outcomes);
  const writes = all.flatMap((lock) => {
    const { family, key, value, expiresAt } = lock;
    const version = outcomes.get(transactionName(lock)) ?? 0;
    // A key with a version at or above commitTs was locked by a delayed duplicate of the prewrite
    // (raftstore/txn/resolve-lock.ts).
    if (version === 0 || reader.newestVersion(family, key) >= version) return [];
    return value === undefined
      ? { kind: KIND_DELETE, family, key, value: EMPTY_BYTES, expiresAt: 0, version }
      : { kind: KIND_PUT, family, key, value, expiresAt, version };
  });
  return { all, writes, undecided: all.filter((lock) => !outcomes.has(transactionName(lock))) };
}

/**
 * Returns the undecided locks whose transactions another store may have committed, because their primary key is not
 * locked here.
 */
export function locksInDoubt({ undecided }: DecidedLocks): StoredLock[] {
  const transactions = new Set(undecided.map(transactionName));
  for (const lock of undecided) {
    const isPrimary = lock.family === lock.primaryFamily && textOf(lock.key) === textOf(lock.primaryKey);
    if (isPrimary) transactions.delete(transactionName(lock));
  }
  return undecided.filter((lock) => transactions.has(transactionName(lock)));
}

function readLocks(db: LockSource): StoredLock[] {
  const locks: StoredLock[] = [];
  for (const [family, columnFamily] of LOCKS_FAMILIES) {
    const iterator = db.iterator({ columnFamily });
    try {
      for (let isThere = iterator.first(); isThere; isThere = iterator.next()) {
        locks.push({ ...decodeLock(iterator.value, db.workdir), family, key: iterator.key });
      }
    } finally {
      iterator.close();
    }
  }
  return locks;
}

/**
 * Searches the history of a family's locks for removed locks of the `open` transactions. Only its own commit can write
 * a key while it is locked, so a version of the key between the lock and its removal is the commitTs.
 */
function findCommits(
  db: LockSource,
  family: number,
  open: ReadonlyMap<string, number>,
  outcomes: Map<string, number>,
): void {
  const locked = new Map<string, { readonly transaction: string; readonly version: number }>();
  const oldest = [...open.values()].reduce((a, b) => Math.min(a, b));
  for (const { key, value, version } of changesOf(db, locksOf(family), ALL_KEYS, oldest - 1, SEQ_MAX)) {
    const name = textOf(key);
    const before = locked.get(name);
    const transaction = value === undefined ? '' : transactionName(decodeLock(value, db.workdir));
    if (before?.transaction === transaction) continue;
    locked.delete(name);
    if (open.has(transaction)) locked.set(name, { transaction, version });
    if (before === undefined || outcomes.has(before.transaction)) continue;
    const [commit] = changesOf(db, family, { start: key, end: keyAfter(key) }, before.version, version - 1);
    if (commit !== undefined) outcomes.set(before.transaction, commit.version);
  }
}

/** Yields the writes to a range with versions in (`after`, `upTo`], oldest first. */
function* changesOf(
  db: LockSource,
  family: number,
  { start, end }: UserRange,
  after: number,
  upTo: number,
): Generator<RowChange> {
  const { state, visibleSeq } = db.entryReader();
  const host = { state, visibleSeq, valueLog: db.parts.valueLog };
  const range = rangeIn(family, start, end);
  for (let above = after; above < upTo;) {
    const walk = new ChangesSince(() => host, { range, above, upTo, bytesMax: WALK_BYTES });
    while (walk.step());
    yield* walk.result;
    above = walk.upTo;
  }
}
