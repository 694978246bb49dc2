/**
 * Locks on the ranges that prewritten transactions clear. A prewrite locks only the rows that exist, so without these locks another
 * write could insert a row that survives the clear, while the clear deletes that write's rows in another region.
 *
 * The locks exist only in the leader's memory, and a leader change, split or merge can lose them. They are therefore not what makes a
 * clear atomic: the client validates at commitTs that the range has no new rows, and retries otherwise. The locks make that validation
 * succeed under a steady stream of inserts.
 */
import type { RowRange } from '../../base/key-range.js';
import type { RowKey, TransactionId } from '../../rpc/messages/txn.js';
import { RowIndex } from '../row-index.js';
import type { HeldLock } from './lock-table.js';

interface RangeLock {
  readonly transaction: TransactionId;
  readonly ranges: readonly RowRange[];
  /** The lock is dropped at this time of the region, even if its transaction was never resolved here. */
  readonly untilMs: number;
}

export class RangeLocks {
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
      return { family: row.family, key: row.key, start, primaryFamily, primaryKey, untilMs };
    }
    return undefined;
  }
}
