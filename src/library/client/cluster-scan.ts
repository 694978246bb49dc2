/**
 * A range scan over a cluster, fetched page by page.
 *
 * The first response names an MVCC snapshot, and all later pages read that snapshot. Each request names the remaining
 * key range, so the stores keep no state for a scan, and it survives failovers and splits. routing/page-walk.ts
 * assembles a page that spans regions. The first page is small. Once the caller has read past it, pages are large and
 * the next one is prefetched.
 *
 * A scan does not hold back the safe point. If it runs for longer than the stores keep old versions, it fails; it never
 * skips rows.
 */

import { checkNumeric } from '../../base/arguments/early-checks.js';
import type { Key } from '../../base/arguments/types.js';
import { compareArrays, detach } from '../../base/bytes/bytes.js';
import { rangeError } from '../../base/errors.js';
import { containsKey, intersectRanges, isEmptyRange, type RowRange, type UserRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import { settleLayout } from '../../base/object-layout.js';
import { FAMILY_LOCK } from '../../base/rows/family-bytes.js';
import type { ForeignRows, KeySpan } from '../../base/rows/foreign-keys.js';
import { arrayOf } from '../../base/rows/scan-helpers.js';
import type { SimulationHooks } from '../../base/simulation.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import type { FoundRow, ReadSnapshot, ScanCall } from '../../cluster/rpc/messages/kv.js';
import { keyAfter, keyRangeOf } from '../../engine/key-range.js';
import { boundOf } from '../../engine/requests.js';

/** A row of a scan. The caller owns both arrays. */
export interface Row {
  /** The key of the row. */
  readonly key: Uint8Array;
  /** The value, which is empty in a keys-only scan. */
  readonly value: Uint8Array;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

export interface ScanPlan extends RowRange {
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

/** Tells a scan of the root which rows to skip. */
export type RemoteForeignRows = ForeignRows<KeySpan | undefined | Promise<KeySpan | undefined>>;

type ScanResult = Extract<Result, { readonly kind: 'scan' }>;

/**
 * An open scan. Iterate over it with `for await`, or call `next` or `take` and then `close`. It reads one snapshot, and
 * can reject with NOKV_CHANGED when that snapshot is older than the cluster's history window.
 */
export class ClusterScan implements AsyncIterable<Row> {
  /** The scan reads nothing before this promise has resolved, and fails with its error. @internal */
  precondition: Promise<void> | undefined = undefined;
  /** Runs when the first page has arrived. The scan returns no row until a call has succeeded. @internal */
  confirm: ((hasRow: boolean) => Promise<void>) | undefined = undefined;
  readonly #run: (call: ScanCall) => Promise<Result>;
  readonly #plan: ScanPlan;
  /** The keys after the current page, or undefined if that page is the last one. */
  #rest: UserRange | undefined;
  #rows: readonly FoundRow[] = [];
  #at = 0;
  #snapshot: ReadSnapshot | undefined;
  /** True once a response has confirmed `#snapshot` for the whole range of the plan. */
  #hasSnapshot: boolean;
  /** The number of rows that the limit still allows to return. */
  #left: number;
  /** True before the first page, and after a seek that has left the current page. */
  #isFirstPage = true;
  readonly #pageRowsMax: number;
  /** See `setPageRows`. */
  #askedRows: number | undefined = undefined;
  /** The wait for the next page, which concurrent reads share. */
  #advancing: Promise<void> | undefined = undefined;
  #next: Promise<ScanResult> | undefined = undefined;
  #isClosed = false;
  #foreign: RemoteForeignRows | undefined = undefined;

  /** Called by `ClusterClient.scan`. `at` is the snapshot to read; by default, the first response names it. */
  constructor(
    run: (call: ScanCall) => Promise<Result>,
    plan: ScanPlan,
    at?: ReadSnapshot,
    simulation?: SimulationHooks,
  ) {
    this.#run = run;
    this.#plan = plan;
    this.#rest = plan;
    this.#snapshot = at;
    this.#hasSnapshot = at !== undefined && at.version !== 0;
    this.#left = plan.limit;
    this.#pageRowsMax = simulation?.knob('scanPageRows', PAGE_ROWS_MAX) ?? PAGE_ROWS_MAX;
    settleLayout(ClusterScan, run, plan);
  }

  /** Returns the next row, or undefined at the end. @throws (rejects) the errors of `ClusterClient.get` */
  async next(): Promise<Row | undefined> {
    const [row] = await this.page(1);
    return row;
  }

  /** Returns the next `count` rows, or fewer if the scan ends. @throws (rejects) the errors of `ClusterClient.get` */
  async take(count: number): Promise<Row[]> {
    checkNumeric(count, 'Cannot take rows: count');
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
      this.#left += rows.length;
      throw error;
    }
    return rows;
  }

  /**
   * Returns up to `countMax` rows of the current page, and fetches a page if none is left. The result is empty only at
   * the end.
   * @throws (rejects) the errors of `ClusterClient.get`
   */
  async page(countMax = PAGE_ROWS_MAX): Promise<Row[]> {
    if (!(countMax >= 0)) throw rangeError('Cannot scan: the size of a page must not be negative');
    while (this.#at === this.#rows.length && !this.#isClosed) await this.#advancePage();
    const start = this.#at;
    this.#at = Math.min(this.#rows.length, start + Math.floor(countMax));
    this.#left -= this.#at - start;
    return this.#rows.slice(start, this.#at).map(ownRow);
  }

  /**
   * Continues at the first row at or after `key` in scan direction, within the scan's range and at the same snapshot.
   * The target may lie before the current position, and rows already returned still count towards the limit. A scan
   * that is exhausted, has reached its limit or is closed stays finished. @throws TypeError, RangeError
   */
  seek(key: Key): void {
    const range = rangeFrom(this.#plan, key);
    if (this.#isClosed) return;
    const isPassed = (row: FoundRow | undefined): boolean =>
      row !== undefined && precedes(row.key, range, this.#plan.isReverse);
    // A short move forward stays within the current page. Rows that were returned are not used again, because the
    // caller owns them.
    if (isPassed(this.#rows[this.#at - 1])) {
      while (isPassed(this.#rows[this.#at])) this.#at++;
      if (this.#at < this.#rows.length) return;
    }
    this.#rows = [];
    this.#at = 0;
    this.#next = undefined;
    this.#rest = isEmptyRange(range) ? undefined : range;
    this.#isFirstPage = true;
  }

  /**
   * Requests the first page before the first read. If that request fails earlier than the read, the read repeats
   * it. @internal
   */
  readAhead(): void {
    this.#advancePage().catch(() => undefined);
  }

  /**
   * Sets the size of the next pages, and turns off prefetching. It is for a caller that knows how many rows it
   * needs. @internal
   */
  setPageRows(count: number): void {
    this.#askedRows = count;
  }

  /** Makes the scan skip the rows of collections and locks. Requires that no row has been read. @internal */
  hideForeign(foreign: RemoteForeignRows): void {
    this.#foreign = foreign;
  }

  toArray(): Promise<Row[]> {
    return arrayOf(this);
  }

  /** Makes the scan usable in `for await`. Leaving the loop ends the scan. */
  async *[Symbol.asyncIterator](): AsyncIterator<Row, void, void> {
    try {
      for (;;) {
        while (this.#at < this.#rows.length) {
          this.#left--;
          yield ownRow(this.#rows[this.#at++] as FoundRow);
        }
        if (this.#isClosed) return;
        await this.#advancePage();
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

  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  #advancePage(): Promise<void> {
    this.#advancing ??= this.#receivePage().finally(() => {
      this.#advancing = undefined;
    });
    return this.#advancing;
  }

  /**
   * Replaces the current page, which has been read to its end, with the next one. It closes the scan if there is none.
   */
  async #receivePage(): Promise<void> {
    if (this.precondition !== undefined) await this.precondition;
    const rest = this.#rest;
    if (rest === undefined || this.#left === 0) return this.close();
    // A snapshot that a region names may be valid only for the range of that request. A later seek can move to any key
    // of the plan, so the request that takes the snapshot names the whole range, even after a seek.
    const isProbe = !this.#hasSnapshot && rest !== this.#plan;
    const page = await (isProbe ? this.#fetch(this.#plan, 1) : (this.#next ?? this.#fetchPage(rest)));
    // A snapshot given as a wall time has no version yet. The first response resolves it, and later pages use that
    // version.
    if (this.#snapshot === undefined || this.#snapshot.version === 0) this.#snapshot = page.at;
    this.#hasSnapshot = true;
    if (this.confirm !== undefined) await this.confirm(page.rows.length > 0);
    this.confirm = undefined;
    const { isReverse, family } = this.#plan;
    const mayHide =
      this.#foreign !== undefined && !isProbe && page.rows.some(({ key }) => key[0] === 0xff || family === FAMILY_LOCK);
    const own = mayHide ? await withoutForeign(page.rows, this.#foreign as RemoteForeignRows, isReverse) : undefined;
    // A seek has moved the scan meanwhile if `#rest` is another object.
    if (this.#isClosed || isProbe || rest !== this.#rest) return;
    this.#rows = own?.rows ?? page.rows;
    this.#at = 0;
    this.#rest = restAfter(page, rest, isReverse);
    this.#next = undefined;
    if (own?.lastSpan !== undefined) return this.#skip(own.lastSpan);
    // A caller that reads beyond the first page will probably continue, so prefetching starts with the second page.
    if (this.#isFirstPage || this.#askedRows !== undefined) this.#isFirstPage = false;
    else if (this.#rest !== undefined && this.#left > page.rows.length) this.#prefetch(this.#rest);
  }

  /** Continues after a span of foreign rows, with a small page, because another collection may follow. */
  #skip({ start, end }: KeySpan): void {
    const beyond = this.#plan.isReverse ? { start: undefined, end: start } : { start: end, end: undefined };
    const rest = this.#rest && intersectRanges(this.#rest, beyond);
    this.#rest = rest === undefined || isEmptyRange(rest) ? undefined : rest;
    this.#isFirstPage = true;
  }

  #prefetch(range: UserRange): void {
    const next = this.#fetchPage(range);
    this.#next = next;
    // A failed prefetch is dropped, so that the next read requests the page again. Only a read that is waiting gets the
    // error.
    next.catch(() => {
      if (this.#next === next) this.#next = undefined;
    });
  }

  #fetchPage(range: UserRange): Promise<ScanResult> {
    const wanted = this.#left - (this.#rows.length - this.#at);
    const pageRows = this.#askedRows ?? (this.#isFirstPage ? PAGE_ROWS_FIRST : PAGE_ROWS_MAX);
    // A single remaining row is not worth another round trip. `ClusterClient.page` reads one row more than its limit.
    const rows = wanted <= pageRows + 1 ? wanted : pageRows;
    return this.#fetch(range, Math.min(rows, this.#pageRowsMax));
  }

  async #fetch({ start, end }: UserRange, rowsMax: number): Promise<ScanResult> {
    const { family, isReverse, isKeysOnly } = this.#plan;
    const result = await this.#run({
      kind: 'scan',
      family,
      start,
      end,
      isReverse,
      rowsMax,
      bytesMax: PAGE_BYTES,
      isKeysOnly,
      at: this.#snapshot,
    });
    return result as ScanResult;
  }
}

/**
 * Returns the part of a plan's range that a scan covers after a seek to `key`. @throws TypeError, RangeError for an
 * invalid key
 */
export function rangeFrom(plan: ScanPlan, key: Key): UserRange {
  boundOf(plan.family, key);
  return intersectRanges(plan, keyRangeOf(plan.isReverse ? { lte: key } : { gte: key }));
}

/** True if a scan in the given direction meets `key` before it reaches the range. */
function precedes(key: Uint8Array, { start, end }: UserRange, isReverse: boolean): boolean {
  if (isReverse) return end !== undefined && compareArrays(key, end) >= 0;
  return start !== undefined && compareArrays(key, start) < 0;
}

/** Returns the root's rows of a page, and the foreign span in which the page ends, if any. */
async function withoutForeign(
  page: readonly FoundRow[],
  foreign: RemoteForeignRows,
  isReverse: boolean,
): Promise<{ readonly rows: FoundRow[]; readonly lastSpan: KeySpan | undefined }> {
  const rows: FoundRow[] = [];
  let span: KeySpan | undefined;
  for (const row of page) {
    if (span !== undefined && containsKey(span, row.key)) continue;
    const found = foreign.spanFrom(row.key, isReverse);
    span = found instanceof Promise ? await found : found;
    if (span === undefined) rows.push(row);
  }
  return { rows, lastSpan: span };
}

/** Returns the part of a range that follows its first page, or undefined if there is none. */
function restAfter(page: ScanResult, range: UserRange, isReverse: boolean): UserRange | undefined {
  const last = page.rows.at(-1);
  if (page.isEnd || last === undefined) return undefined;
  if (isReverse) return { start: range.start, end: last.key };
  const start = keyAfter(last.key);
  return start && { start, end: range.end };
}

function ownRow({ key, value, expiresAt }: FoundRow): Row {
  return { key: detach(key, 0, key.length), value: ownValue(value), expiresAt };
}

/** Returns a value that does not keep much other memory alive: a small value is copied out of its response buffer. */
export function ownValue(value: Uint8Array): Uint8Array {
  return value.length > COPIED_BYTES_MAX ? value : detach(value, 0, value.length);
}
