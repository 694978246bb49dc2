/**
 * Decides whether the leader may serve a read now. The region must be able to provide the snapshot, no transaction may
 * hold a lock that could commit into the snapshot, and no entry in flight may write into it.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { type RowRange, successorOf } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type { BatchOperation } from '../../../engine/batch.js';
import type { GetCall, ReadSnapshot, ScanCall, Unchanged } from '../../rpc/messages/kv.js';
import type { RowKey, ValidateCall } from '../../rpc/messages/txn.js';
import type { HeldLock, LockTable } from '../mvcc/lock-table.js';
import { keyLocked } from '../mvcc/lock-view.js';
import type { Proposal, Proposals } from '../mvcc/proposals.js';
import type { TimestampAssigner } from '../mvcc/timestamp-assignment.js';
import { spanHolds, spanMeets } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';
import { rangesIn, RowIndex } from '../row-index.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import { timestampRefused } from './prewrite.js';

/** The read has to wait until the leader has received a timestamp from PD. */
export const NEEDS_TIMESTAMP = Symbol('needs a timestamp');
/** The read has to wait for an entry that advances the region's version to the present. */
export const IS_BEHIND = Symbol('is behind');

/**
 * A newest version that is older than this is not given out as a snapshot, because the safe point could pass it while
 * the client reads.
 */
const SNAPSHOT_AGE_MS_MAX = 30_000;

export class ReadRules {
  readonly #locks: LockTable;
  readonly #proposals: Proposals;
  readonly #order: TimestampAssigner;
  readonly #timestamps: () => StoreTimestamps | undefined;

  constructor(
    locks: LockTable,
    proposals: Proposals,
    order: TimestampAssigner,
    timestamps: () => StoreTimestamps | undefined,
  ) {
    this.#timestamps = timestamps;
    this.#locks = locks;
    this.#proposals = proposals;
    this.#order = order;
  }

  /**
   * Admits a timestamp at which a transaction reads or commits. All later writes of the region get higher versions.
   * @throws ConflictError if the region cannot provide that snapshot
   */
  admit(timestamp: number, { safePoint }: RegionMeta): typeof NEEDS_TIMESTAMP | undefined {
    if (timestamp < safePoint || this.#order.refuses(timestamp)) throw timestampRefused(timestamp);
    if (this.#timestamps()?.isIssued(timestamp, this.#order.nowMs()) === false) {
      throw timestampRefused(timestamp);
    }
    // In local order, the snapshots before the refused interval no longer change, so they need no timestamp from PD. A
    // region that covers all keys assigns its own versions, and never asks PD for a timestamp.
    const isOrderedByPd = this.#timestamps() !== undefined && !this.#order.isLocalOrder;
    if (isOrderedByPd && !this.#order.isSyncedWithPd) return NEEDS_TIMESTAMP;
    this.#order.observe(timestamp);
    return undefined;
  }

  /**
   * Admits a read of the newest state, which returns the region's last version as its snapshot. A commit can be
   * validated against that version only if it is recent and not among the refused timestamps. Otherwise the region has
   * to advance its version first.
   */
  admitNewest({ maxVersion }: RegionMeta): typeof NEEDS_TIMESTAMP | typeof IS_BEHIND | undefined {
    if (this.#order.isLocalOrder) return undefined;
    const latest = this.#timestamps()?.latest ?? 0;
    const isRecent = wallMsOf(latest) - wallMsOf(maxVersion) <= SNAPSHOT_AGE_MS_MAX;
    if (isRecent && !this.#order.refuses(maxVersion)) return undefined;
    return this.#order.isSyncedWithPd ? IS_BEHIND : NEEDS_TIMESTAMP;
  }

  /**
   * Returns the entry in flight that must be applied before the keys are read at `at`, where undefined means the newest
   * state.
   * @throws NokvError NOKV_KEY_LOCKED
   */
  blockerOfGet({ family, keys }: GetCall, at: ReadSnapshot | undefined, nowMs: number) {
    if (this.#cannotBeBlocked(at)) return undefined;
    for (const key of keys) {
      const blocker = this.#blockerOf({ family, key }, versionOf(at), 0, nowMs);
      if (blocker !== undefined) return blocker;
    }
    return undefined;
  }

  /** Like `blockerOfGet`, for the newest state of one row. */
  blockerOfNewest(row: RowKey, nowMs: number): Proposal | undefined {
    return this.#locks.isEmpty ? undefined : this.#blockerOf(row, NEWEST, 0, nowMs);
  }

  /** Like `blockerOfGet`, for the part of the range that a page has read: up to the key `last`, or all of it. */
  blockerOfScan(call: ScanCall, last: Uint8Array | undefined, nowMs: number): Proposal | undefined {
    if (this.#cannotBeBlocked(call.at)) return undefined;
    const range = rangeRead(call, last);
    return this.#rangeBlockers([range], versionOf(call.at), 0, nowMs)(range);
  }

  /** Returns any one lock in a range. */
  lockIn(range: RowRange): HeldLock | undefined {
    return this.#locks.oldestIn(range);
  }

  /**
   * Returns the entry in flight that must be applied before a read set is validated. The transaction's own locks do not
   * count.
   */
  blockerOfValidation(
    { unchanged, startTs, commitTs }: ValidateCall,
    nowMs: number,
    isUpdate: (read: Unchanged, lock: HeldLock) => boolean,
  ): Proposal | undefined {
    const blockerIn = this.#rangeBlockers(rangesIn(unchanged), commitTs, startTs, nowMs);
    for (const read of unchanged) {
      const { family, rows } = read;
      const blocker =
        'key' in rows
          ? this.#blockerOf({ family, key: rows.key }, commitTs, startTs, nowMs)
          : blockerIn({ family, ...rows }, (locks) => locks.findChange(read, (lock) => isUpdate(read, lock)));
      if (blocker !== undefined) return blocker;
    }
    return undefined;
  }

  /** The fast path: true if the region has no locks, and no entry in flight can write into the snapshot. */
  #cannotBeBlocked(at: ReadSnapshot | undefined): boolean {
    if (!this.#locks.isEmpty) return false;
    return at === undefined || at.regionId !== 0 || this.#proposals.count === 0;
  }

  #blockerOf(
    { family, key }: { family: number; key: Uint8Array },
    version: number,
    own: number,
    nowMs: number,
  ): Proposal | undefined {
    const name = rowName(family, key);
    const lock = this.#locks.find(name);
    if (lock !== undefined && lock.start !== own && lock.start <= version) {
      return this.#unlockingEntry(name, lock, nowMs);
    }
    if (version === NEWEST) return undefined;
    if (this.#proposals.hasIngests) {
      const ingest = this.#proposals.lastIngest((span) => spanHolds(span, family, key), version);
      if (ingest !== undefined) return ingest;
    }
    if (this.#proposals.row(family, key) === undefined) return undefined;
    return this.#proposals.last((one) => one.family === family && one.version <= version && isKey(one, key));
  }

  /**
   * Returns a function that finds the blocker of one of the ranges. A read set may have 200,000 ranges, so they share
   * two indexes.
   */
  #rangeBlockers(
    ranges: readonly RowRange[],
    version: number,
    own: number,
    nowMs: number,
  ): (range: RowRange, findLock?: (locks: RowIndex<HeldLock>) => HeldLock | undefined) => Proposal | undefined {
    const locks = new RowIndex(() =>
      Array.from(this.#locks.near(ranges), ([, lock]) => lock).filter(({ start }) => start !== own && start <= version),
    );
    // The keys of a region's changes are always bytes.
    const changes = new RowIndex(
      () => this.#proposals.operations().filter((one) => one.version <= version) as (BatchOperation & RowKey)[],
    );
    return (range, findLock) => {
      const lock = findLock === undefined ? locks.find(range) : findLock(locks);
      if (lock !== undefined) return this.#unlockingEntry(rowName(lock.family, lock.key), lock, nowMs);
      if (version === NEWEST) return undefined;
      if (this.#proposals.hasIngests) {
        const ingest = this.#proposals.lastIngest((span) => spanMeets(span, range), version);
        if (ingest !== undefined) return ingest;
      }
      const change = changes.find(range);
      return change && this.#proposals.last((one) => one === change);
    };
  }

  /** Returns the entry in flight that removes a lock. @throws NokvError NOKV_KEY_LOCKED if there is none */
  #unlockingEntry(name: string, lock: HeldLock, nowMs: number): Proposal {
    const pending = this.#proposals.withLock(name);
    if (pending !== undefined && pending.changes.locks.get(name) === undefined) return pending;
    throw keyLocked(lock, nowMs);
  }
}

/**
 * Returns the part of a scan's range that a page has read. `last` is the page's last key, or undefined if it reached
 * the end.
 */
export function rangeRead(call: ScanCall, last: Uint8Array | undefined): RowRange {
  const { family, start, end, isReverse } = call;
  if (last === undefined) return { family, start, end };
  return isReverse ? { family, start: last, end } : { family, start, end: successorOf(last) };
}

const NEWEST = Number.MAX_SAFE_INTEGER;

/** A read of the newest state must see every transaction that committed before it arrived, so every lock blocks it. */
const versionOf = (at: ReadSnapshot | undefined): number => at?.version ?? NEWEST;

function isKey({ key }: BatchOperation, wanted: Uint8Array): boolean {
  return compareArrays(key as Uint8Array, wanted) === 0;
}
