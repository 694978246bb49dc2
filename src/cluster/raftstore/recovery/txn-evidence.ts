/**
 * Finds out whether a transaction has committed, when its commit record may have been lost.
 *
 * A committed key does not name its transaction, but the MVCC history of the locks does. While a transaction holds a
 * lock, nothing else writes that key. Its commitTs is above the version of the prewrite, and below the version of the
 * entry that removes the lock. So a row version between those two is the commitTs. The history is still there, because
 * PD releases no safe point above a lock.
 */

import type { Clock } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import type { UserRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { commitRecordsOf, locksOf, ROW_FAMILIES } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { decodeCommitRecord, decodeLock } from '../../../engine/store-rows/transaction-rows.js';
import type { TxnEvidence } from '../../rpc/messages/recover.js';
import { type TransactionId, transactionName } from '../../rpc/messages/txn.js';
import { transactionOfLock } from '../row-name.js';

export interface EvidenceHost {
  readonly db: ClusterDb;
  readonly clock: Pick<Clock, 'nextTurn'>;
}

interface Change {
  readonly version: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

const PASS_BYTES = 16 * MIB;

/** Searches the rows in `spans`, which must all be readable. @throws (rejects) CorruptionError, IoError, ClosedError */
export async function findEvidence(
  host: EvidenceHost,
  spans: readonly UserRange[],
  transactions: readonly TransactionId[],
): Promise<TxnEvidence[]> {
  const commits = new Map(transactions.map((transaction) => [transactionName(transaction), 0]));
  const oldest = transactions.reduce((least, { startTs }) => Math.min(least, startTs), Infinity);
  for (const family of transactions.length === 0 ? [] : ROW_FAMILIES) {
    for (const span of spans) {
      for await (const lock of changesOf(host, locksOf(family), span, oldest - 1)) {
        const name = transactionOf(lock);
        if (commits.get(name) === 0) commits.set(name, await commitTsOf(host, family, lock));
      }
    }
  }
  return transactions.map((transaction) => {
    const recorded = recordedOutcome(host.db, transaction);
    const fromLocks = commits.get(transactionName(transaction)) ?? 0;
    return { commitTs: Math.max(recorded ?? 0, fromLocks), recorded };
  });
}

/** The `transactionName` of a lock, or '' for the removal of one. */
const transactionOf = ({ value }: Change): string =>
  value === undefined ? '' : transactionOfLock(decodeLock(value, 'a lock'));

/** Returns the version at which this lock became a row, or 0 if it was rolled back or is still held. */
async function commitTsOf(host: EvidenceHost, family: number, lock: Change): Promise<number> {
  const end = new Uint8Array(lock.key.length + 1);
  end.set(lock.key);
  const span = { start: lock.key, end };
  for await (const later of changesOf(host, locksOf(family), span, lock.version)) {
    if (transactionOf(later) === transactionOf(lock)) continue;
    const { value: row } = await changesOf(host, family, span, lock.version).next();
    return row !== undefined && row.version < later.version ? row.version : 0;
  }
  return 0;
}

/** Yields the writes above a version, oldest first. */
async function* changesOf(
  { db, clock }: EvidenceHost,
  family: number,
  span: UserRange,
  above: number,
): AsyncGenerator<Change, undefined> {
  const upTo = db.highestVersion;
  for (let from = above; from < upTo;) {
    const walk = db.changesSince(family, span, { above: from, upTo, bytesMax: PASS_BYTES });
    while (walk.step()) await clock.nextTurn();
    yield* walk.result;
    from = walk.upTo;
  }
}

function recordedOutcome(db: ClusterDb, { startTs, primary }: TransactionId): number | undefined {
  try {
    // The expiry time of a record is meant only for compaction, so this read ignores it by passing a time of 1 ms.
    const bytes = db.reader.get(commitRecordsOf(primary.family), primary.key, 1, startTs);
    const record = bytes && decodeCommitRecord(bytes, 'a commit record');
    return record?.startTs === startTs ? record.commitTs : undefined;
  } catch (error) {
    // A corrupt replica must not keep the healthy ones from being recovered.
    if (hasCode(error, 'NOKV_CORRUPTION')) return undefined;
    throw error;
  }
}
