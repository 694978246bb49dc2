/** Rows of a range as a transaction sees them: its own writes, as they were when the scan was opened, over the rows of its moment. */
import { compareArrays, detach } from '../../base/bytes.js';
import type { RowOperation } from '../../rpc/messages/calls.js';
import type { ClusterScan, Row, ScanPlan } from '../cluster-scan.js';
import { keyAfter, type KeyRange } from '../../engine/key-range.js';

const NOTHING = new Uint8Array(0);

export interface TransactionScanParts {
  readonly plan: ScanPlan;
  /** Ascending, those of the range. */
  readonly own: readonly RowOperation[];
  /** Of the rows that are stored. Called once, at the first row. */
  open(limit: number): Promise<ClusterScan>;
  /** It is over, and has looked at so much; called once. */
  onEnd(scan: TransactionScan, range: KeyRange): void;
}

export class TransactionScan implements AsyncIterable<Row> {
  readonly #parts: TransactionScanParts;
  /** In the direction of the scan; the next one last. */
  readonly #own: RowOperation[];
  #stored: ClusterScan | undefined;
  /** Read, and not shown yet. */
  #next: Row | undefined;
  #isStoredOver: boolean;
  #left: number;
  #last: Uint8Array | undefined;
  #isClosed: boolean;
  /** Throws the error of a scan that its transaction has ended. */
  #mustNotBeAborted: () => void;
  /** The read of the next stored row, which concurrent calls of `next` share. */
  #reading: Promise<void> | undefined;

  /** Made by `ClusterTransaction.scan()`. */
  constructor(parts: TransactionScanParts) {
    this.#parts = parts;
    this.#own = parts.plan.isReverse ? [...parts.own] : [...parts.own].reverse();
    this.#stored = undefined;
    this.#next = undefined;
    this.#isStoredOver = false;
    this.#left = parts.plan.limit;
    this.#last = undefined;
    this.#isClosed = false;
    this.#mustNotBeAborted = () => undefined;
    this.#reading = undefined;
  }

  /** The next row, or undefined at the end. @throws (rejects) as `get` */
  async next(): Promise<Row | undefined> {
    while (!this.#isClosed && this.#left > 0) {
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
      this.#last = row.key;
      return row;
    }
    this.#mustNotBeAborted();
    this.close();
    return undefined;
  }

  async #read(): Promise<void> {
    const { plan, own, open } = this.#parts;
    try {
      // Each own write may stand for a stored row.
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

  /** Up to `count` rows at once, fewer at the end only. @throws (rejects) as `get` */
  async take(count: number): Promise<Row[]> {
    const rows: Row[] = [];
    while (rows.length < count) {
      const row = await this.next();
      if (row === undefined) break;
      rows.push(row);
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

  /** Asks for nothing more. Idempotent. */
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

/** Negative: the own write comes first; positive: the stored row; 0: both are of one key, and the own write counts. */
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
