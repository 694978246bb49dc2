/**
 * A scan within a transaction. It merges the transaction's buffered writes, as they were when the scan was opened, with
 * the stored rows at the transaction's snapshot. Before each seek and when it ends, it reports the range that it has
 * covered for the read set.
 */

import { checkNumeric } from '../../../base/arguments/early-checks.js';
import type { Key } from '../../../base/arguments/types.js';
import { assert } from '../../../base/assert.js';
import { andThen } from '../../../base/awaitable.js';
import { compareArrays, detach } from '../../../base/bytes/bytes.js';
import { containsKey, isEmptyRange, successorOf, type UserRange } from '../../../base/key-range.js';
import type { KeySpan } from '../../../base/rows/foreign-keys.js';
import { arrayOf } from '../../../base/rows/scan-helpers.js';
import { keyAfter } from '../../../engine/key-range.js';
import { type ClusterScan, rangeFrom, type RemoteForeignRows, type Row, type ScanPlan } from '../cluster-scan.js';
import { type OwnWrite, rowAfter } from './own-write.js';
import type { RangeSet } from './range-set.js';

const NOTHING = new Uint8Array(0);

export interface TransactionScanParts {
  readonly plan: ScanPlan;
  /** The buffered writes within the range, in ascending key order. */
  readonly own: readonly OwnWrite[];
  /** The stored rows in these ranges are hidden. */
  readonly deleted: RangeSet;
  /** The root's stored rows in these ranges are hidden from a scan of the root. */
  readonly rootDeleted: RangeSet;
  /** True if the transaction has made a buffered put through the root. */
  isOfRoot(write: OwnWrite): boolean;
  readonly checksInvariants: boolean;
  /** Opens a scan of the stored rows. It is called when the first row is requested, and again after each seek. */
  open(plan: ScanPlan): Promise<ClusterScan>;
  /** Returns the wall time of the snapshot, which is known once the stored rows have been read. */
  timeMs(): number;
  /** Called with each key range that the scan has covered. */
  onRead(range: UserRange): void;
  /** Called with each stored row that the scan returns, or that a buffered write replaces. */
  onRow(row: Row): void;
  /** Called once when the scan ends. */
  onEnd(scan: TransactionScan): void;
}

/**
 * An open scan that includes its transaction's own writes. Iterate over it with `for await`, or call `next` or `take`
 * and then `close`.
 */
export class TransactionScan implements AsyncIterable<Row> {
  readonly #parts: TransactionScanParts;
  /** The remaining buffered writes, ordered so that the next one in the scan's direction is last. */
  #own: OwnWrite[];
  /** The part of the plan's range from the last seek on. Each seek replaces the object. */
  #range: UserRange;
  #stored: ClusterScan | undefined;
  /** The stored row that has been read but not returned yet. */
  #next: Row | undefined;
  #isStoredOver: boolean;
  /**
   * The rows that a failed `take` had collected, in reverse order. The caller must get them if it reads on after the
   * error.
   */
  readonly #undelivered: Row[];
  #left: number;
  /** A copy of the last key that was returned since the last seek. The caller owns the row and may change it. */
  #last: Uint8Array | undefined;
  #isClosed: boolean;
  /** Throws if the scan was ended by the end of its transaction. */
  #mustNotBeAborted: () => void;
  /** The read of the next stored row, which concurrent calls of `next` share. */
  #reading: Promise<void> | undefined;
  #pageRows: number | undefined;
  #foreign: RemoteForeignRows | undefined;
  /** The buffered writes that the scan shows, in ascending key order. */
  #shown: readonly OwnWrite[];

  /** Called by `ClusterTransaction.scan`. */
  constructor(parts: TransactionScanParts) {
    this.#parts = parts;
    this.#range = parts.plan;
    this.#foreign = undefined;
    this.#shown = parts.own;
    this.#own = this.#ownInRange();
    this.#stored = undefined;
    this.#next = undefined;
    this.#isStoredOver = false;
    this.#undelivered = [];
    this.#left = parts.plan.limit;
    this.#last = undefined;
    this.#isClosed = false;
    this.#mustNotBeAborted = () => undefined;
    this.#reading = undefined;
    this.#pageRows = undefined;
  }

  /** Returns the next row, or undefined at the end. @throws (rejects) the errors of `ClusterTransaction.get` */
  async next(): Promise<Row | undefined> {
    while (!this.#isClosed && this.#left > 0) {
      if (this.#undelivered.length > 0) return this.#undelivered.pop();
      if (this.#next === undefined && !this.#isStoredOver) {
        await (this.#reading ??= this.#read());
        continue;
      }
      const own = this.#own.at(-1);
      const stored = this.#next;
      const order = orderOf(own, stored, this.#parts.plan.isReverse);
      if (order >= 0 && stored !== undefined) {
        this.#next = undefined;
        this.#parts.onRow(stored);
      }
      if (order <= 0) this.#own.pop();
      const row = order > 0 ? stored : own && this.#ownRow(own, order === 0 ? stored : undefined);
      if (own === undefined && stored === undefined) this.#end(true);
      if (row === undefined) continue;
      if (this.#parts.checksInvariants && this.#last !== undefined) {
        const step = compareArrays(row.key, this.#last) * (this.#parts.plan.isReverse ? -1 : 1);
        assert(step > 0, 'transaction scan: each key comes once, in order');
      }
      this.#left--;
      this.#last = detach(row.key, 0, row.key.length);
      return row;
    }
    this.#mustNotBeAborted();
    this.close();
    return undefined;
  }

  /**
   * Continues at the first row at or after `key` in scan direction. See `ClusterScan.seek`. @throws TypeError,
   * RangeError
   */
  seek(key: Key): void {
    const range = rangeFrom(this.#parts.plan, key);
    if (this.#isClosed || this.#left === 0) return;
    this.#reportRead(false);
    this.#stored?.close();
    this.#stored = undefined;
    this.#next = undefined;
    this.#last = undefined;
    this.#left += this.#undelivered.splice(0).length;
    this.#range = range;
    this.#isStoredOver = isEmptyRange(range);
    this.#own = this.#ownInRange();
  }

  /** See `ClusterScan.readAhead`. It adds nothing to the read set. @internal */
  readAhead(): void {
    (this.#reading ??= this.#read()).catch(() => undefined);
  }

  /** See `ClusterScan.setPageRows`. @internal */
  setPageRows(count: number): void {
    this.#pageRows = count;
  }

  /** See `ClusterScan.hideForeign`. @internal */
  hideForeign(foreign: RemoteForeignRows): void {
    const { plan, own, rootDeleted, isOfRoot } = this.#parts;
    const spanOf = (key: Uint8Array): KeySpan | undefined =>
      rootDeleted.covers(plan.family, key) ? { start: key, end: successorOf(key) } : undefined;
    this.#foreign = {
      spanFrom: (key, isReverse) => andThen(foreign.spanFrom(key, isReverse), (span) => span ?? spanOf(key)),
    };
    this.#shown = own.filter((write) => write.type === 'del' || isOfRoot(write));
    this.#own = this.#ownInRange();
  }

  #ownInRange(): OwnWrite[] {
    const own = this.#shown.filter(({ key }) => containsKey(this.#range, key));
    return this.#parts.plan.isReverse ? own : own.reverse();
  }

  async #read(): Promise<void> {
    const { plan, own, deleted, open } = this.#parts;
    const range = this.#range;
    // Each buffered write may hide one stored row, and a deleted range any number of them.
    const limit = deleted.list.length === 0 ? plan.limit + own.length : Infinity;
    try {
      const stored = await (this.#stored ?? open({ ...plan, ...range, limit }));
      // A seek has moved the scan meanwhile if the range is another object. The caller then reads again.
      if (range !== this.#range) return;
      if (this.#stored === undefined && this.#foreign !== undefined) stored.hideForeign(this.#foreign);
      this.#stored = stored;
      if (this.#pageRows !== undefined) stored.setPageRows(this.#pageRows);
      const row = await stored.next();
      if (range !== this.#range) return;
      this.#isStoredOver = row === undefined;
      const hidden = row && deleted.find(plan.family, row.key);
      if (row === undefined || hidden === undefined) this.#next = row;
      else this.#skip(stored, row.key, hidden);
    } finally {
      this.#reading = undefined;
    }
  }

  /** Moves the scan of the stored rows from `key` to the far end of the deleted range that contains it. */
  #skip(stored: ClusterScan, key: Uint8Array, { start, end }: UserRange): void {
    const target = this.#parts.plan.isReverse ? start : end;
    if (target === undefined) this.#isStoredOver = true;
    // A reverse scan lands on the start of the range, which is deleted too. Seeking there again would never end.
    else if (compareArrays(key, target) !== 0) stored.seek(target);
  }

  /** `stored` is the row of the same key in the snapshot. */
  #ownRow(own: OwnWrite, stored: Row | undefined): Row | undefined {
    if (own.type === 'del') return undefined;
    const key = detach(own.key, 0, own.key.length);
    const { isKeysOnly } = this.#parts.plan;
    // An update keeps the expiry of a stored row, whose value a scan of keys has not fetched.
    const isKept = isKeysOnly && own.update !== undefined && stored !== undefined;
    const row = isKept ? stored : rowAfter(own, stored, this.#parts.timeMs());
    if (row === undefined) return undefined;
    const { value, expiresAt } = row;
    return { key, value: isKeysOnly ? NOTHING : detach(value, 0, value.length), expiresAt };
  }

  /**
   * Returns the next `count` rows, or fewer if the scan ends. @throws (rejects) the errors of `ClusterTransaction.get`
   */
  async take(count: number): Promise<Row[]> {
    checkNumeric(count, 'Cannot take rows: count');
    const rows: Row[] = [];
    try {
      while (rows.length < count) {
        const row = await this.next();
        if (row === undefined) break;
        rows.push(row);
      }
    } catch (error) {
      for (const row of rows.reverse()) this.#undelivered.push(row);
      throw error;
    }
    return rows;
  }

  toArray(): Promise<Row[]> {
    return arrayOf(this);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Row, void, void> {
    try {
      for (let row = await this.next(); row !== undefined; row = await this.next()) yield row;
    } finally {
      this.close();
    }
  }

  /** Ends the scan. It may be called repeatedly. */
  close(): void {
    if (!this.#isClosed) this.#end(false);
  }

  /** Closes the scan because its transaction has ended. Every later read calls `fail`, which throws. @internal */
  abort(fail: () => void): void {
    this.#mustNotBeAborted = fail;
    this.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #end(isWhole: boolean): void {
    this.#isClosed = true;
    this.#stored?.close();
    this.#reportRead(isWhole);
    this.#parts.onEnd(this);
  }

  /**
   * Reports the range that the scan has covered since the last seek. `isWhole` is true if the scan has reached its end.
   */
  #reportRead(isWhole: boolean): void {
    const { plan, onRead } = this.#parts;
    const { start, end } = this.#range;
    const last = this.#last;
    if (isWhole) onRead({ start, end });
    else if (last === undefined) return;
    else onRead(plan.isReverse ? { start: last, end } : { start, end: keyAfter(last) });
  }
}

/**
 * Negative if the buffered write comes first, and positive if the stored row does. 0 means the same key, where the
 * write wins.
 */
function orderOf(own: OwnWrite | undefined, stored: Row | undefined, isReverse: boolean): number {
  if (own === undefined) return 1;
  if (stored === undefined) return -1;
  const order = compareArrays(own.key, stored.key);
  return isReverse ? -order : order;
}
