/**
 * A range scan over a cluster, fetched page by page.
 *
 * The first response names an MVCC snapshot, and all later pages read that snapshot. Each request names the remaining key range,
 * so the stores keep no state for a scan, and it survives failovers and splits. routing/cluster-calls.ts assembles a page that
 * spans regions. The first page is small. Once the caller has read past it, pages are large and the next one is prefetched.
 *
 * A scan does not hold back the safe point. If it runs for longer than the stores keep old versions, it fails; it never skips
 * rows.
 */
import { detach } from '../base/bytes.js';
import { MIB } from '../base/limits.js';
import type { SimulationHooks } from '../base/simulation.js';
import type { Result } from '../rpc/messages/calls.js';
import type { FoundRow, ReadSnapshot, ScanCall } from '../rpc/messages/kv.js';
import { keyAfter } from '../engine/key-range.js';

/** A row of a scan. The caller owns both arrays. */
export interface Row {
  readonly key: Uint8Array;
  /** The value, which is empty in a keys-only scan. */
  readonly value: Uint8Array;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

export interface ScanPlan {
  readonly family: number;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  readonly isReverse: boolean;
  readonly isKeysOnly: boolean;
  /** The maximum number of rows. */
  readonly limit: number;
}

const PAGE_ROWS_FIRST = 100;
const PAGE_ROWS_MAX = 10_000;
const PAGE_BYTES = MIB;
/** Values up to this size are copied, so that they do not keep the buffer of a whole response alive. */
const COPIED_BYTES_MAX = 64 * 1024;

type ScanResult = Extract<Result, { readonly kind: 'scan' }>;

/**
 * An open scan. Iterate over it with `for await`, or call `next` or `take` and then `close`. It reads one snapshot, and can
 * reject with NOKV_CHANGED when that snapshot is older than the cluster's history window.
 */
export class ClusterScan implements AsyncIterable<Row> {
  readonly #run: (call: ScanCall) => Promise<Result>;
  readonly #plan: ScanPlan;
  #start: Uint8Array | undefined;
  #end: Uint8Array | undefined;
  #rows: readonly FoundRow[];
  #at: number;
  #snapshot: ReadSnapshot | undefined;
  /** The number of rows that the limit still allows to request. */
  #left: number;
  #pageRows: number;
  readonly #pageRowsMax: number;
  /** The wait for the next page, which concurrent reads share. */
  #turning: Promise<void> | undefined;
  #next: Promise<ScanResult> | undefined;
  #isClosed: boolean;

  /** Called by `ClusterClient.scan`. `at` is the snapshot to read; by default, the first response names it. */
  constructor(
    run: (call: ScanCall) => Promise<Result>,
    plan: ScanPlan,
    at?: ReadSnapshot,
    simulation?: SimulationHooks,
  ) {
    this.#run = run;
    this.#plan = plan;
    this.#start = plan.start;
    this.#end = plan.end;
    this.#rows = [];
    this.#at = 0;
    this.#snapshot = at;
    this.#left = plan.limit;
    this.#pageRowsMax = simulation?.knob('scanPageRows', PAGE_ROWS_MAX) ?? PAGE_ROWS_MAX;
    this.#pageRows = Math.min(PAGE_ROWS_FIRST, this.#pageRowsMax);
    this.#turning = undefined;
    this.#next = undefined;
    this.#isClosed = plan.limit === 0;
  }

  /** Returns the next row, or undefined at the end. @throws (rejects) the errors of `ClusterClient.get` */
  async next(): Promise<Row | undefined> {
    const [row] = await this.page(1);
    return row;
  }

  /** Returns the next `count` rows, or fewer if the scan ends. @throws (rejects) the errors of `ClusterClient.get` */
  async take(count: number): Promise<Row[]> {
    const rows: Row[] = [];
    try {
      while (rows.length < count) {
        const more = await this.page(count - rows.length);
        if (more.length === 0) break;
        for (const row of more) rows.push(row);
      }
    } catch (error) {
      // The caller has not received these rows, and must get them if it reads on after the error.
      if (!this.#isClosed) [this.#rows, this.#at] = [[...rows, ...this.#rows.slice(this.#at)], 0];
      throw error;
    }
    return rows;
  }

  /**
   * Returns up to `countMax` rows of the current page, and fetches a page if none is left. The result is empty only at the end.
   * @throws (rejects) the errors of `ClusterClient.get`
   */
  async page(countMax = PAGE_ROWS_MAX): Promise<Row[]> {
    if (!(countMax >= 0))
      throw new RangeError('Cannot scan: the size of a page must not be negative');
    while (this.#at === this.#rows.length && !this.#isClosed) await this.#turnPage();
    const start = this.#at;
    this.#at = Math.min(this.#rows.length, start + Math.floor(countMax));
    return this.#rows.slice(start, this.#at).map(ownRow);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Row, void, void> {
    try {
      for (;;) {
        while (this.#at < this.#rows.length) yield ownRow(this.#rows[this.#at++] as FoundRow);
        if (this.#isClosed) return;
        await this.#turnPage();
      }
    } finally {
      this.close();
    }
  }

  /** Ends the scan and drops its buffered rows. It may be called repeatedly. */
  close(): void {
    this.#isClosed = true;
    this.#rows = [];
    this.#at = 0;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #turnPage(): Promise<void> {
    this.#turning ??= this.#receivePage().finally(() => {
      this.#turning = undefined;
    });
    return this.#turning;
  }

  async #receivePage(): Promise<void> {
    const isFirst = this.#snapshot === undefined;
    const page = await (this.#next ?? this.#fetchPage());
    this.#next = undefined;
    if (this.#isClosed) return;
    // A snapshot given as a wall time has no version yet. The first response resolves it, and later pages use that version.
    if (this.#snapshot === undefined || this.#snapshot.version === 0) this.#snapshot = page.at;
    this.#rows = page.rows;
    this.#at = 0;
    this.#left -= page.rows.length;
    const last = page.rows.at(-1);
    const bound =
      last === undefined ? undefined : this.#plan.isReverse ? last.key : keyAfter(last.key);
    if (page.isEnd || this.#left <= 0 || bound === undefined) {
      this.#isClosed = true;
      return;
    }
    if (this.#plan.isReverse) this.#end = bound;
    else this.#start = bound;
    this.#pageRows = this.#pageRowsMax;
    // A caller that reads beyond the first page will probably continue, so prefetching starts with the second page.
    if (isFirst) return;
    this.#next = this.#fetchPage();
    // A failed prefetch is dropped, so that the next read requests the page again. Only a read that is waiting gets the error.
    this.#next.catch(() => (this.#next = undefined));
  }

  async #fetchPage(): Promise<ScanResult> {
    const { family, isReverse, isKeysOnly } = this.#plan;
    const result = await this.#run({
      kind: 'scan',
      family,
      start: this.#start,
      end: this.#end,
      isReverse,
      rowsMax: Math.min(this.#left, this.#pageRows),
      bytesMax: PAGE_BYTES,
      isKeysOnly,
      at: this.#snapshot,
    });
    return result as ScanResult;
  }
}

function ownRow({ key, value, expiresAt }: FoundRow): Row {
  return { key: detach(key, 0, key.length), value: ownValue(value), expiresAt };
}

/** Returns a value that does not keep much other memory alive: a small value is copied out of its response buffer. */
export function ownValue(value: Uint8Array): Uint8Array {
  return value.length > COPIED_BYTES_MAX ? value : detach(value, 0, value.length);
}
