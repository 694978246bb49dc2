/**
 * Rows of a range of a cluster, all as of the moment of the first page; the next page is fetched while one is read. It holds
 * nothing on the stores, so one that is read for longer than they keep old versions fails, and never skips.
 */
import { detach } from '../base/bytes.js';
import { MIB } from '../base/limits.js';
import type { SimulationHooks } from '../base/simulation.js';
import type { FoundRow, ReadMoment, Result, ScanCall } from '../rpc/messages/calls.js';
import { keyAfter } from '../engine/key-range.js';

/** One row; both arrays are owned by the receiver. */
export interface Row {
  readonly key: Uint8Array;
  /** Empty in a keys-only scan. */
  readonly value: Uint8Array;
  /** Wall milliseconds at which it is gone; 0: never. */
  readonly expiresAt: number;
}

export interface ScanPlan {
  readonly family: number;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  readonly isReverse: boolean;
  readonly isKeysOnly: boolean;
  /** Rows at most. */
  readonly limit: number;
}

const PAGE_ROWS_FIRST = 100;
const PAGE_ROWS_MAX = 10_000;
const PAGE_BYTES = MIB;
/** Longer values are not copied out of what came with them. */
const COPIED_BYTES_MAX = 64 * 1024;

type ScanResult = Extract<Result, { readonly kind: 'scan' }>;

export class ClusterScan implements AsyncIterable<Row> {
  readonly #run: (call: ScanCall) => Promise<Result>;
  readonly #plan: ScanPlan;
  #start: Uint8Array | undefined;
  #end: Uint8Array | undefined;
  #rows: readonly FoundRow[];
  #at: number;
  #moment: ReadMoment | undefined;
  /** Rows that may still be asked for. */
  #left: number;
  #pageRows: number;
  readonly #pageRowsMax: number;
  /** The wait for the next page, which concurrent reads share. */
  #turning: Promise<void> | undefined;
  #next: Promise<ScanResult> | undefined;
  #isClosed: boolean;

  /** Made by `ClusterClient.scan()`. `at`: the moment that it shows; default: that of the first page. */
  constructor(
    run: (call: ScanCall) => Promise<Result>,
    plan: ScanPlan,
    at?: ReadMoment,
    simulation?: SimulationHooks,
  ) {
    this.#run = run;
    this.#plan = plan;
    this.#start = plan.start;
    this.#end = plan.end;
    this.#rows = [];
    this.#at = 0;
    this.#moment = at;
    this.#left = plan.limit;
    this.#pageRowsMax = simulation?.knob('scanPageRows', PAGE_ROWS_MAX) ?? PAGE_ROWS_MAX;
    this.#pageRows = Math.min(PAGE_ROWS_FIRST, this.#pageRowsMax);
    this.#turning = undefined;
    this.#next = undefined;
    this.#isClosed = plan.limit === 0;
  }

  /** The next row, or undefined at the end. @throws (rejects) as `get` */
  async next(): Promise<Row | undefined> {
    const [row] = await this.page(1);
    return row;
  }

  /** Up to `count` rows at once, fewer at the end only. @throws (rejects) as `get` */
  async take(count: number): Promise<Row[]> {
    const rows: Row[] = [];
    while (rows.length < count) {
      const more = await this.page(count - rows.length);
      if (more.length === 0) break;
      for (const row of more) rows.push(row);
    }
    return rows;
  }

  /** Rows that came together, `countMax` at most; none at the end only. @throws (rejects) as `get` */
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

  /** Asks for nothing more. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#rows = [];
    this.#at = 0;
    // Its answer is for nobody.
    this.#next?.catch(() => undefined);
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
    const isFirst = this.#moment === undefined;
    const page = await (this.#next ?? this.#ask());
    this.#next = undefined;
    if (this.#isClosed) return;
    // A wall time has no version yet, so the first page may name another snapshot.
    if (this.#moment === undefined || this.#moment.version === 0) this.#moment = page.at;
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
    // Whoever reads on after the first page will mostly want more.
    if (isFirst) return;
    this.#next = this.#ask();
    this.#next.catch(() => undefined);
  }

  async #ask(): Promise<ScanResult> {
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
      at: this.#moment,
    });
    return result as ScanResult;
  }
}

function ownRow({ key, value, expiresAt }: FoundRow): Row {
  return { key: detach(key, 0, key.length), value: ownValue(value), expiresAt };
}

/** Memory that holds little else. */
export function ownValue(value: Uint8Array): Uint8Array {
  return value.length > COPIED_BYTES_MAX ? value : detach(value, 0, value.length);
}
