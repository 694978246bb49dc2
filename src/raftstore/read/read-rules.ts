/**
 * When a read may be answered: whether its moment is one that the region can show, whether a transaction has locked what it reads, and
 * whether an entry in flight will still write into that moment.
 */
import { compareArrays } from '../../base/bytes.js';
import type { BatchOperation } from '../../engine/batch.js';
import type {
  GetCall,
  ReadMoment,
  RowKey,
  RowRange,
  ScanCall,
  ValidateCall,
} from '../../rpc/messages/calls.js';
import type { RegionRow } from '../region/metadata.js';
import { wallMsOf } from '../region/timestamp.js';
import { keyLocked } from '../txn/lock-view.js';
import type { Proposal, Proposals } from '../write/proposals.js';
import { type HeldLock, isWithin, type RegionLocks } from '../txn/lock-table.js';
import type { RegionOrder } from '../write/timestamp-assignment.js';
import { RowIndex } from '../row-index.js';
import { rowName } from '../row-name.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import { tooLate } from '../txn/prewrite.js';

/** The read needs a timestamp of the control plane first: then it may come again. */
export const NEEDS_TIMESTAMP = Symbol('needs a timestamp');
/** An entry has to bring the region to the present first. */
export const IS_BEHIND = Symbol('is behind');

/** The last version of a region is a moment that reads name, and is too old for that soon after the safe point has passed it. */
const BEHIND_MS = 30_000;

export class ReadRules {
  readonly #locks: RegionLocks;
  readonly #proposals: Proposals;
  readonly #order: RegionOrder;
  readonly #timestamps: () => StoreTimestamps | undefined;

  constructor(
    locks: RegionLocks,
    proposals: Proposals,
    order: RegionOrder,
    timestamps: () => StoreTimestamps | undefined,
  ) {
    this.#timestamps = timestamps;
    this.#locks = locks;
    this.#proposals = proposals;
    this.#order = order;
  }

  /**
   * A transaction reads at this timestamp, or commits at it. What is written from now on will be later.
   * @throws ConflictError when the region cannot show that moment
   */
  admit(timestamp: number, { safePoint }: RegionRow): typeof NEEDS_TIMESTAMP | undefined {
    if (timestamp < safePoint || this.#order.refuses(timestamp)) throw tooLate(timestamp);
    if (this.#timestamps()?.isGiven(timestamp, this.#order.nowMs()) === false) {
      throw tooLate(timestamp);
    }
    // Before a time of silence everything is as it was.
    // A region that covers all keys orders its writes by itself, and never asks PD for a timestamp.
    const isOrderedByPd = this.#timestamps() !== undefined && !this.#order.isAlone;
    if (isOrderedByPd && !this.#order.isFresh) return NEEDS_TIMESTAMP;
    this.#order.meet(timestamp);
    return undefined;
  }

  /**
   * A read of the newest state names the last version as its snapshot. A commit can be validated against that version only if it is
   * recent and not among the refused timestamps; otherwise the region moves on first.
   */
  admitNewest({ maxVersion }: RegionRow): typeof NEEDS_TIMESTAMP | typeof IS_BEHIND | undefined {
    if (this.#order.isAlone) return undefined;
    const latest = this.#timestamps()?.latest ?? 0;
    const isRecent = wallMsOf(latest) - wallMsOf(maxVersion) <= BEHIND_MS;
    if (isRecent && !this.#order.refuses(maxVersion)) return undefined;
    return this.#order.isFresh ? IS_BEHIND : NEEDS_TIMESTAMP;
  }

  /**
   * `at`: as asked for. Returns the entry in flight that has to be applied first.
   * @throws NokvError NOKV_KEY_LOCKED
   */
  blockerOfGet({ family, keys }: GetCall, at: ReadMoment | undefined, nowMs: number) {
    if (this.#isQuiet(at)) return undefined;
    for (const key of keys) {
      const blocker = this.#blockerOf({ family, key }, versionOf(at), 0, nowMs);
      if (blocker !== undefined) return blocker;
    }
    return undefined;
  }

  /** Likewise, for the part of the range that was read: up to the last row, or all of it. */
  blockerOfScan(call: ScanCall, last: Uint8Array | undefined, nowMs: number): Proposal | undefined {
    if (this.#isQuiet(call.at)) return undefined;
    return this.#rangeBlockers(versionOf(call.at), 0, nowMs)(rangeRead(call, last));
  }

  /** Any one of the locks in a range. */
  lockIn({ family, start, end }: RowRange): HeldLock | undefined {
    for (const [, lock] of this.#locks.all()) if (isWithin(lock, family, start, end)) return lock;
    return undefined;
  }

  /** Returns the entry in flight that must be applied before a read set is validated. The transaction's own locks do not count. */
  blockerOfCheck({ unchanged, start, version }: ValidateCall, nowMs: number): Proposal | undefined {
    const blockerIn = this.#rangeBlockers(version, start, nowMs);
    for (const { family, rows } of unchanged) {
      const blocker =
        'key' in rows
          ? this.#blockerOf({ family, key: rows.key }, version, start, nowMs)
          : blockerIn({ family, ...rows });
      if (blocker !== undefined) return blocker;
    }
    return undefined;
  }

  /** Nobody commits here in two steps, and nothing in flight matters to the read. */
  #isQuiet(at: ReadMoment | undefined): boolean {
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
      return this.#endOf(name, lock, nowMs);
    }
    if (version === NEWEST || this.#proposals.row(family, key) === undefined) return undefined;
    return this.#proposals.last(
      (one) => one.family === family && one.version <= version && isKey(one, key),
    );
  }

  /** Returns a function that finds the blocker of a range. A read set may have 200,000 ranges, so they share two indexes. */
  #rangeBlockers(
    version: number,
    own: number,
    nowMs: number,
  ): (range: RowRange) => Proposal | undefined {
    const locks = new RowIndex(() =>
      Array.from(this.#locks.all(), ([, lock]) => lock).filter(
        ({ start }) => start !== own && start <= version,
      ),
    );
    // The keys of a region's changes are always bytes.
    const changes = new RowIndex(
      () =>
        this.#proposals.operations().filter((one) => one.version <= version) as (BatchOperation &
          RowKey)[],
    );
    return (range) => {
      const lock = locks.find(range);
      if (lock !== undefined) return this.#endOf(rowName(lock.family, lock.key), lock, nowMs);
      const change = version === NEWEST ? undefined : changes.find(range);
      return change && this.#proposals.last((one) => one === change);
    };
  }

  /** The entry that is about to take the lock away. @throws NokvError NOKV_KEY_LOCKED when there is none */
  #endOf(name: string, lock: HeldLock, nowMs: number): Proposal {
    const pending = this.#proposals.withLock(name);
    if (pending !== undefined && pending.changes.locks.get(name) === undefined) return pending;
    throw keyLocked(lock, nowMs);
  }
}

/** The part of its range that a page has read. `last`: its last key, or undefined if it reached the end. */
export function rangeRead(call: ScanCall, last: Uint8Array | undefined): RowRange {
  const { family, start, end, isReverse } = call;
  if (last === undefined) return { family, start, end };
  return isReverse ? { family, start: last, end } : { family, start, end: behind(last) };
}

/** The first key behind another one. */
function behind(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

const NEWEST = Number.MAX_SAFE_INTEGER;

/** The newest state has every transaction that was committed before the read came. */
const versionOf = (at: ReadMoment | undefined): number => at?.version ?? NEWEST;

function isKey({ key }: BatchOperation, wanted: Uint8Array): boolean {
  return compareArrays(key as Uint8Array, wanted) === 0;
}
