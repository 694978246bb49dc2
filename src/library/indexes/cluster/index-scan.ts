/**
 * The scan of an index on a cluster. It walks over the entries of one state, and reads their rows from that same state.
 * The limit counts rows, so the scan of the entries has none: it may meet entries that have outlived their rows.
 *
 * A row that cannot be decoded counts as read, so `next` and `take` can continue after it. The scan of a collection
 * does the same.
 */

import { checkNumeric } from '../../../base/arguments/early-checks.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { ChangedError, ConflictError } from '../../../base/errors.js';
import { Fifo } from '../../../base/fifo.js';
import { arrayOf } from '../../../base/rows/scan-helpers.js';
import { SerialQueue } from '../../../base/serial-queue.js';
import type { ByteRow } from '../../queries/row-source.js';
import type { EntryScan, IndexRow } from '../host.js';

export interface ClusterSource extends EntryScan {
  /** Reads rows from the state of the entries. Without keys, it only checks that this state is still open. */
  getMany(keys: readonly Uint8Array[]): Awaitable<(Uint8Array | undefined)[]>;
}

/**
 * The number of rows in a request grows up to the maximum. A transaction starts with one row, because its commit
 * validates them all.
 */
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
  readonly #takes = new SerialQueue();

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
    return this.#takes.run(() => this.#take(count));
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
    if (this.#isInTransaction || !(cause instanceof ConflictError)) throw cause;
    const hint = 'Start the scan again. A long scan needs the option snapshot';
    throw new ChangedError('the cluster no longer serves the snapshot of this scan', {}, { cause, hint });
  };

  async #fetch(wanted: number): Promise<void> {
    const source = (this.#source ??= await this.#open());
    if (this.#unread.length === 0) {
      const count = Math.min(Math.max(wanted, this.#batchRows), BATCH_ROWS_MAX, this.#left);
      this.#unread = await source.entries.take(count);
      this.#batchRows = BATCH_GROWTH * count;
      if (this.#unread.length === 0 && this.#left > 0) await source.checkEnd();
    }
    if (this.#unread.length === 0) this.#left = 0;
    if (this.#left === 0) return;
    const keys = this.#unread.map((entry) => source.keyOf(entry));
    const values = await source.getMany(keys);
    for (const [i, entry] of this.#unread.splice(0).entries()) {
      this.#read.push(() => source.rowOf(entry, keys[i] as Uint8Array, values[i]));
    }
  }

  toArray(): Promise<IndexRow[]> {
    return arrayOf(this);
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
