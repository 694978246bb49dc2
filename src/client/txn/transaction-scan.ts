/**
 * A scan within a transaction. It merges the transaction's buffered writes, as they were when the scan was opened, with the
 * stored rows at the transaction's snapshot. When it ends, it reports the range that it has covered for the read set.
 */
import { compareArrays, detach } from '../../base/bytes.js';
import type { RowOperation } from '../../rpc/messages/kv.js';
import type { ClusterScan, Row, ScanPlan } from '../cluster-scan.js';
import { keyAfter, type KeyRange } from '../../engine/key-range.js';

const NOTHING = new Uint8Array(0);

export interface TransactionScanParts {
  readonly plan: ScanPlan;
  /** The buffered writes within the range, in ascending key order. */
  readonly own: readonly RowOperation[];
  /** Opens the scan of the stored rows. It is called when the first row is requested. */
  open(limit: number): Promise<ClusterScan>;
  /** Called once when the scan ends, with the key range that the scan has covered. */
  onEnd(scan: TransactionScan, range: KeyRange): void;
}

/**
 * An open scan that includes its transaction's own writes. Iterate over it with `for await`, or call `next` or `take` and then
 * `close`.
 */
export class TransactionScan implements AsyncIterable<Row> {
  readonly #parts: TransactionScanParts;
  /** The remaining buffered writes, ordered so that the next one in the scan's direction is last. */
  readonly #own: RowOperation[];
  #stored: ClusterScan | undefined;
  /** The stored row that has been read but not returned yet. */
  #next: Row | undefined;
  #isStoredOver: boolean;
  /** The rows that a failed `take` had collected, in reverse order. The caller must get them if it reads on after the error. */
  readonly #undelivered: Row[];
  #left: number;
  /** A copy of the last returned key. The caller owns the row and may change it. */
  #last: Uint8Array | undefined;
  #isClosed: boolean;
  /** Throws if the scan was ended by the end of its transaction. */
  #mustNotBeAborted: () => void;
  /** The read of the next stored row, which concurrent calls of `next` share. */
  #reading: Promise<void> | undefined;

  /** Called by `ClusterTransaction.scan`. */
  constructor(parts: TransactionScanParts) {
    this.#parts = parts;
    this.#own = parts.plan.isReverse ? [...parts.own] : [...parts.own].reverse();
    this.#stored = undefined;
    this.#next = undefined;
    this.#isStoredOver = false;
    this.#undelivered = [];
    this.#left = parts.plan.limit;
    this.#last = undefined;
    this.#isClosed = false;
    this.#mustNotBeAborted = () => undefined;
    this.#reading = undefined;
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
      if (order >= 0) this.#next = undefined;
      if (order <= 0) this.#own.pop();
      const row = order > 0 ? stored : own === undefined ? undefined : this.#ownRow(own);
      if (own === undefined && stored === undefined) this.#end(true);
      if (row === undefined) continue;
      this.#left--;
      this.#last = detach(row.key, 0, row.key.length);
      return row;
    }
    this.#mustNotBeAborted();
    this.close();
    return undefined;
  }

  async #read(): Promise<void> {
    const { plan, own, open } = this.#parts;
    try {
      // Each buffered write may hide one stored row, so the limit is raised by their number.
      this.#stored ??= await open(plan.limit + own.length);
      this.#next = await this.#stored.next();
      this.#isStoredOver = this.#next === undefined;
    } finally {
      this.#reading = undefined;
    }
  }

  #ownRow(own: RowOperation): Row | undefined {
    if (own.type === 'del') return undefined;
    const value = this.#parts.plan.isKeysOnly ? NOTHING : detach(own.value, 0, own.value.length);
    return { key: detach(own.key, 0, own.key.length), value, expiresAt: own.expiresAt };
  }

  /** Returns the next `count` rows, or fewer if the scan ends. @throws (rejects) the errors of `ClusterTransaction.get` */
  async take(count: number): Promise<Row[]> {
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

  /** Closes the scan because its transaction has ended. Every later read calls `fail`, which throws. */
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
    const { plan, onEnd } = this.#parts;
    const { start, end, isReverse } = plan;
    const last = this.#last;
    if (isWhole) onEnd(this, { start, end });
    else if (last === undefined) onEnd(this, { start: NOTHING, end: NOTHING });
    else if (isReverse) onEnd(this, { start: last, end });
    else onEnd(this, { start, end: keyAfter(last) });
  }
}

/** Negative if the buffered write comes first, and positive if the stored row does. 0 means the same key, where the write wins. */
function orderOf(
  own: RowOperation | undefined,
  stored: Row | undefined,
  isReverse: boolean,
): number {
  if (own === undefined) return 1;
  if (stored === undefined) return -1;
  const order = compareArrays(own.key, stored.key);
  return isReverse ? -order : order;
}
