/**
 * The scans of an index. Each walks over the entries of one state, and reads their rows from that same state. The limit counts rows, so
 * the scan of the entries has none: it may meet entries that have outlived their rows.
 *
 * As in the scan of a collection, a row that cannot be decoded counts as read, and `next` and `take` can continue after it.
 */
import { checkNumeric } from '../base/arguments.js';
import type { Clock } from '../base/env.js';
import { ChangedError, hasCode } from '../base/errors.js';
import { Fifo } from '../base/fifo.js';
import type { Row as EngineRow } from '../engine/read/row.js';
import { AsyncRowIterator, RowIterator } from '../engine/read/scan-iterators.js';
import type { Scan } from '../engine/read/scan.js';
import { andThen, type Awaitable } from './awaitable.js';
import type { ByteRow, PinnedReads, RowScan } from './host.js';

export interface IndexRow {
  readonly key: unknown;
  readonly value: unknown;
}

/** An open scan of entries, and the way from an entry to its row. */
export interface EntryScan {
  readonly entries: RowScan;
  /** Returns the stored key of the row that an entry names. */
  keyOf(entry: ByteRow): Uint8Array;
  /** Decodes and verifies the row of an entry. Returns undefined for an entry that has outlived its row. */
  rowOf(entry: ByteRow, key: Uint8Array, value: Uint8Array | undefined): IndexRow | undefined;
}

/** Stands for an entry without a row. */
const SKIPPED = Symbol('skipped');
type Step = IndexRow | undefined | typeof SKIPPED;

/** The iterators of the engine pass rows on without looking at them. */
type IteratedRows = Pick<Scan, 'next' | 'nextAsync' | 'close'>;

export class EmbeddedIndexScan implements Iterable<IndexRow>, AsyncIterable<IndexRow> {
  readonly #source: EntryScan;
  readonly #entries: Scan;
  readonly #reads: PinnedReads;
  readonly #clock: Clock;
  readonly #snapshot: { close(): void } | undefined;
  #left: number;
  /** The error of a read that has ended the scan. Later calls throw it again, because an end would look like that of the range. */
  #failure: { readonly error: unknown } | undefined;

  /** The scan closes `snapshot` when it ends. */
  constructor(
    source: EntryScan,
    reads: PinnedReads,
    limit: number,
    clock: Clock,
    snapshot?: { close(): void },
  ) {
    this.#source = source;
    this.#entries = source.entries as Scan;
    this.#reads = reads;
    this.#left = limit;
    this.#clock = clock;
    this.#snapshot = snapshot;
    if (limit === 0) this.close();
  }

  next(): IndexRow | undefined {
    for (;;) {
      const row = this.#step(false) as Step;
      if (row !== SKIPPED) return row;
    }
  }

  /** Like `next`, but waits for the disk in the thread pool. */
  async nextAsync(): Promise<IndexRow | undefined> {
    for (;;) {
      const row = await this.#step(true);
      if (row !== SKIPPED) return row;
    }
  }

  #step(isAsync: boolean): Awaitable<Step> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const [entries, reads] = [this.#entries, this.#reads];
    const found = this.#read(() => (isAsync ? entries.nextAsync() : entries.next()));
    return andThen<EngineRow | undefined, Step>(found, (entry) => {
      if (entry === undefined || this.#left === 0) return void this.close();
      const key = this.#source.keyOf(entry);
      const reading = this.#read(() => (isAsync ? reads.getAsync(key) : reads.get(key)));
      return andThen(reading, (value) => this.#deliver(entry, key, value));
    });
  }

  #deliver(entry: ByteRow, key: Uint8Array, value: Uint8Array | undefined): Step {
    // The caller may have closed the scan during an asynchronous read.
    if (this.#left === 0) return undefined;
    let row: Step;
    try {
      return (row = this.#source.rowOf(entry, key, value) ?? SKIPPED);
    } finally {
      if (row !== SKIPPED && --this.#left === 0) this.close();
    }
  }

  #read<T>(read: () => Awaitable<T>): Awaitable<T> {
    try {
      const result = read();
      return result instanceof Promise ? result.catch(this.#fail) : result;
    } catch (error) {
      return this.#fail(error);
    }
  }

  readonly #fail = (error: unknown): never => {
    this.#failure = { error };
    this.close();
    throw error;
  };

  take(count: number): IndexRow[] {
    checkNumeric(count, 'Cannot take rows: count');
    const rows: IndexRow[] = [];
    while (rows.length < count) {
      const row = this.next();
      if (row === undefined) break;
      rows.push(row);
    }
    return rows;
  }

  [Symbol.iterator](): Iterator<IndexRow, void, void> {
    return new RowIterator(this as IteratedRows);
  }

  [Symbol.asyncIterator](): AsyncIterator<IndexRow, void, void> {
    return new AsyncRowIterator(this as IteratedRows, this.#clock, { rowsSinceTurn: 0 });
  }

  close(): void {
    this.#left = 0;
    this.#entries.close();
    this.#snapshot?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export interface ClusterSource extends EntryScan {
  /** Reads rows from the state of the entries. Without keys, it only checks that this state is still open. */
  getMany(keys: readonly Uint8Array[]): Awaitable<(Uint8Array | undefined)[]>;
}

/** The number of rows in a request grows up to the maximum. A transaction starts with one row, because its commit validates them all. */
const BATCH_ROWS_FIRST = 100;
const BATCH_GROWTH = 4;
const BATCH_ROWS_MAX = 256;

/** A call that fails in a request loses no row, so the caller may read on. */
export class ClusterIndexScan implements AsyncIterable<IndexRow> {
  readonly #open: () => Awaitable<ClusterSource>;
  readonly #isInTransaction: boolean;
  #source: ClusterSource | undefined;
  /** The entries whose rows have yet to be read. */
  #unread: ByteRow[] = [];
  /** Each function decodes a row that has been read. */
  #read = new Fifo<() => IndexRow | undefined>();
  /** The rows that a failed `take` has collected. */
  #rows: IndexRow[] = [];
  /** The number of rows that may still be decoded. */
  #left: number;
  #batchRows: number;
  /** Resolves when the earlier calls have ended. */
  #tail: Promise<unknown> = Promise.resolve();

  /** The first read calls `open`. */
  constructor(open: () => Awaitable<ClusterSource>, limit: number, isInTransaction: boolean) {
    this.#open = open;
    this.#left = limit;
    this.#batchRows = isInTransaction ? 1 : BATCH_ROWS_FIRST;
    this.#isInTransaction = isInTransaction;
  }

  async next(): Promise<IndexRow | undefined> {
    return (await this.take(1))[0];
  }

  take(count: number): Promise<IndexRow[]> {
    const taking = this.#tail.then(() => this.#take(count));
    this.#tail = taking.catch(() => undefined);
    return taking;
  }

  async #take(count: number): Promise<IndexRow[]> {
    checkNumeric(count, 'Cannot take rows: count');
    if (this.#left > 0) await this.#source?.getMany([]);
    while (this.#rows.length < count && this.#left > 0) {
      const decode = this.#read.shift();
      if (decode === undefined) {
        await this.#fetch(Math.ceil(count) - this.#rows.length).catch(this.#rethrow);
        continue;
      }
      this.#left--;
      const row = decode();
      if (row === undefined) this.#left++;
      else this.#rows.push(row);
    }
    if (this.#left === 0) this.#source?.entries.close();
    return this.#rows.splice(0, Math.ceil(count));
  }

  /** A read-only transaction reports a lost snapshot as a conflict, but the caller has not begun that transaction. */
  readonly #rethrow = (cause: unknown): never => {
    if (this.#isInTransaction || !hasCode(cause, 'NOKV_CONFLICT')) throw cause;
    const hint = 'Start the scan again. A long scan needs the option snapshot';
    throw new ChangedError(
      'the cluster no longer serves the snapshot of this scan',
      {},
      { cause, hint },
    );
  };

  async #fetch(wanted: number): Promise<void> {
    const source = (this.#source ??= await this.#open());
    if (this.#unread.length === 0) {
      const count = Math.min(Math.max(wanted, this.#batchRows), BATCH_ROWS_MAX, this.#left);
      this.#unread = await source.entries.take(count);
      this.#batchRows = BATCH_GROWTH * count;
    }
    if (this.#unread.length === 0) this.#left = 0;
    if (this.#left === 0) return;
    const keys = this.#unread.map((entry) => source.keyOf(entry));
    const values = await source.getMany(keys);
    for (const [i, entry] of this.#unread.splice(0).entries())
      this.#read.push(() => source.rowOf(entry, keys[i] as Uint8Array, values[i]));
  }

  async *[Symbol.asyncIterator](): AsyncIterator<IndexRow, void, void> {
    try {
      for (let row = await this.next(); row !== undefined; row = await this.next()) yield row;
    } finally {
      this.close();
    }
  }

  close(): void {
    this.#left = 0;
    this.#source?.entries.close();
    this.#read = new Fifo();
    this.#rows = [];
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
