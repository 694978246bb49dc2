/**
 * A scan returns the rows of a range snapshot, in either direction. It can be iterated synchronously, or asynchronously, in which
 * case it yields to the event loop between chunks.
 *
 * A scan pins its tables, memtables and value-log files until it is exhausted, is closed or fails. Unreadable data is never
 * skipped: the scan returns the rows before it and then throws.
 */
import type { Clock } from '../../base/env.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { type Row, RowBatch } from '../iterators/row-batch.js';
import { VisibleCursor } from '../iterators/visible.js';
import { keySuccessor } from '../key.js';
import type { Hold } from './read-view.js';
import { boundOf, familyOf, isLimit, type Key, type ScanOptions } from '../requests.js';
import type { ValueMemory } from './value-memory.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** Rows between two turns of the event loop of an async scan. */
const CHUNK_ROWS = 256;
/** The scan reads rows ahead in batches of at most this size. With a higher limit or none, it starts with a small batch. */
const BATCH_ROWS_MAX = 128;
const BATCH_ROWS_FIRST = 8;
/** The shared result of an exhausted iterator. */
const DONE: IteratorResult<Row, void> = Object.freeze({ done: true, value: undefined });

export interface ScanPlan {
  readonly isReverse: boolean;
  readonly isKeysOnly: boolean;
  /** The maximum number of rows. */
  readonly limit: number;
  /** The family byte (key.ts). */
  readonly family: number;
}

/** @throws RangeError */
export function scanPlanOf(options: ScanOptions): ScanPlan {
  const limit = options.limit ?? Number.POSITIVE_INFINITY;
  if (!isLimit(limit)) throw new RangeError('Cannot scan: limit must be an integer from 0');
  return {
    isReverse: options.reverse ?? false,
    isKeysOnly: options.keysOnly ?? false,
    limit,
    family: familyOf(options),
  };
}

/** The same as `IterableIterator<T, void, void>`, which TypeScript before 5.6 cannot express. */
export interface ScanIterator<T> extends Iterator<T, void, void> {
  [Symbol.iterator](): ScanIterator<T>;
}

export class Scan implements Iterable<Row>, AsyncIterable<Row> {
  readonly #cursor: EntryCursor;
  /** The same cursor, when rows may be read ahead of the caller. */
  readonly #ahead: VisibleCursor | undefined;
  readonly #plan: ScanPlan;
  readonly #clock: Clock;
  readonly #hold: Hold;
  /** The rows that were read ahead. Those from index #at on have not been returned yet. */
  readonly #batch: RowBatch;
  readonly #memory: ValueMemory;
  #at: number;
  #batchRows: number;
  /** An error to throw after the last row of the batch, and on every later call. It is wrapped because any value can be thrown. */
  #failure: { readonly error: unknown } | undefined;
  /** Rows that may still be handed out. */
  #left: number;
  #isStarted: boolean;
  /** The encoded key of the last seek, or undefined to start at the first row of the range. */
  #target: Uint8Array | undefined;
  /** The cursor has come to its end. */
  #isOver: boolean;
  #isClosed: boolean;

  /** Created by `Db.scan()` and `Transaction.scan()`. `cursor` yields one entry per key, and `hold` pins its sources. */
  constructor(
    cursor: EntryCursor,
    plan: ScanPlan,
    valueLog: ValueLogReader,
    memory: ValueMemory,
    clock: Clock,
    hold: Hold,
  ) {
    this.#cursor = cursor;
    this.#ahead = cursor instanceof VisibleCursor && !plan.isReverse ? cursor : undefined;
    this.#plan = plan;
    this.#clock = clock;
    this.#hold = hold;
    this.#batch = new RowBatch(valueLog, memory, plan.isKeysOnly);
    this.#memory = memory;
    this.#at = 0;
    this.#batchRows = plan.limit <= BATCH_ROWS_MAX ? plan.limit : BATCH_ROWS_FIRST;
    this.#failure = undefined;
    this.#left = plan.limit;
    this.#isStarted = false;
    this.#target = undefined;
    this.#isOver = false;
    this.#isClosed = false;
  }

  /** The next row, or undefined at the end (the scan is closed then). @throws CorruptionError, IoError */
  next(): Row | undefined {
    if (this.#at === this.#batch.rows.length) this.#memory.restart();
    const row = this.#advance();
    if (row === undefined) this.#throwFailure();
    return row;
  }

  /** Returns the next row, or undefined at the end or after a failure. */
  #advance(): Row | undefined {
    if (this.#isClosed) {
      this.#memory.finish();
      return undefined;
    }
    if (this.#hold.isReleased) throw this.#hold.refusal('scan on');
    if (this.#at === this.#batch.rows.length) this.#fill();
    const row = this.#batch.rows[this.#at];
    if (row === undefined) {
      this.#end();
      return undefined;
    }
    this.#at++;
    // Rows are copies, so the sources can be released as soon as the limit is reached, without waiting for another call.
    this.#left--;
    if (this.#left === 0) this.#end();
    return row;
  }

  /**
   * Returns the next `count` rows, or fewer if the scan ends. If a read fails, this throws and does not return the rows before
   * the failure; iterate row by row to get those. @throws CorruptionError, IoError
   */
  take(count: number): Row[] {
    const rows: Row[] = [];
    if (this.#at === this.#batch.rows.length) this.#memory.restart();
    if (!this.#isStarted && count > 0) this.#batchRows = Math.min(count, BATCH_ROWS_MAX);
    while (rows.length < count) {
      const row = this.#advance();
      if (row === undefined) break;
      rows.push(row);
    }
    if (rows.length < count) this.#throwFailure();
    return rows;
  }

  /**
   * Continues at the first row at or after `key` in scan direction, within the scan's range. The target may lie before the
   * current position, and rows already returned still count towards the limit. A scan that is exhausted, has reached its limit or
   * is closed stays finished. @throws TypeError, RangeError
   */
  seek(key: Key): void {
    const target = boundOf(this.#plan.family, key);
    if (this.#isClosed) return;
    this.#target = this.#plan.isReverse ? keySuccessor(target) : target;
    this.#isStarted = false;
    this.#isOver = false;
    // Discard the rows that were read ahead, and any failure among them.
    this.#failure = undefined;
    this.#at = 0;
    this.#batch.reset(0);
    // A caller that seeks usually reads only a few rows before it seeks again.
    this.#batchRows = 1;
  }

  [Symbol.iterator](): ScanIterator<Row> {
    return new RowIterator(this);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Row, void, void> {
    try {
      // Do not buffer rows here, because the caller may seek between two of them.
      for (let rows = 1; ; rows++) {
        const row = this.next();
        if (row === undefined) return;
        yield row;
        if (rows % CHUNK_ROWS === 0) await this.#clock.nextTurn();
      }
    } finally {
      this.close();
    }
  }

  /** Releases the scan's sources. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    // The caller never reached the failed row, so the failure is not reported.
    this.#failure = undefined;
    this.#end();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #end(): void {
    this.#isClosed = true;
    this.#hold.release();
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#hold.reasonOf('scan on', this.#failure.error);
  }

  /** Refills the batch. The batch stays empty at the end of the range, or when the next row cannot be read. */
  #fill(): void {
    const batch = this.#batch;
    this.#at = 0;
    batch.reset(this.#ahead === undefined ? 1 : Math.min(this.#batchRows, this.#left));
    if (this.#left === 0 || this.#isOver || this.#failure !== undefined) return;
    try {
      this.#step();
      if (this.#cursor.valid) {
        batch.add(this.#cursor);
        this.#batchRows = Math.min(2 * this.#batchRows, BATCH_ROWS_MAX);
        if (this.#ahead === undefined || batch.isFull) return;
        this.#ahead.take(batch);
      }
      this.#isOver = !this.#cursor.valid;
    } catch (error) {
      this.#failure = { error };
    }
  }

  #step(): void {
    const cursor = this.#cursor;
    if (this.#isStarted) {
      if (this.#plan.isReverse) cursor.prev();
      else cursor.next();
      return;
    }
    this.#isStarted = true;
    const target = this.#target;
    if (target !== undefined) {
      if (this.#plan.isReverse) cursor.seekBefore(target, 0, target.length);
      else cursor.seek(target, 0, target.length);
    } else if (this.#plan.isReverse) cursor.last();
    else cursor.first();
  }
}

/** Iterates over the remaining rows. It closes the scan if the loop exits early or a row cannot be read. */
class RowIterator implements IterableIterator<Row, void, void> {
  readonly #scan: Scan;

  constructor(scan: Scan) {
    this.#scan = scan;
  }

  next(): IteratorResult<Row, void> {
    try {
      const value = this.#scan.next();
      return value === undefined ? DONE : { done: false, value };
    } catch (error) {
      this.#scan.close();
      throw error;
    }
  }

  return(): IteratorResult<Row, void> {
    this.#scan.close();
    return DONE;
  }

  [Symbol.iterator](): this {
    return this;
  }
}
