/**
 * The iterators of a scan. They are not generators, whose suspension and queue of promises cost as much as reading a
 * small row.
 */

import { rejectedWith } from '../../base/arguments/checks.js';
import type { Clock } from '../../base/env.js';
import type { DiskReads } from '../async/disk-reads.js';
import type { Row } from './row.js';

/** Rows between two turns of the event loop of an asynchronous scan. */
const CHUNK_ROWS = 256;
/**
 * The same for all scans of a database together, so that a loop over short pages yields too. A turn costs as much as 40
 * small rows.
 */
const SHARED_CHUNK_ROWS = 2048;
/** The shared result of an exhausted iterator. */
const DONE: Step = Object.freeze({ value: undefined, done: true });

type Step = IteratorResult<Row, void>;

/** The part of a scan that its iterators use. */
interface Rows {
  next(): Row | undefined;
  nextAsync(): Row | undefined | Promise<Row | undefined>;
  close(): void;
}

/** Iterates over the remaining rows. It closes the scan if the loop exits early or a row cannot be read. */
export class RowIterator implements IterableIterator<Row, void, void> {
  readonly #scan: Rows;

  constructor(scan: Rows) {
    this.#scan = scan;
  }

  next(): Step {
    try {
      const value = this.#scan.next();
      return value === undefined ? DONE : { value, done: false };
    } catch (error) {
      this.#scan.close();
      throw error;
    }
  }

  return(): Step {
    this.#scan.close();
    return DONE;
  }

  [Symbol.iterator](): this {
    return this;
  }
}

// The common prototype of all built-in iterators has helpers such as `map` and `toArray`.
Object.setPrototypeOf(RowIterator.prototype, Iterator.prototype);

/**
 * Like RowIterator, but it waits for the disk in the thread pool, and yields to the event loop between chunks of rows.
 * Overlapping calls are answered in order, as by an asynchronous generator. It buffers no rows, because the caller may
 * seek between two of them.
 */
export class AsyncRowIterator implements AsyncIterableIterator<Row, void, void> {
  readonly #scan: Rows;
  readonly #clock: Clock;
  readonly #count: Pick<DiskReads, 'rowsSinceTurn'>;
  #rowsLeft: number = CHUNK_ROWS;
  #isDone = false;
  /** The last call, while it has not been answered. */
  #pending: Promise<Step> | undefined = undefined;

  constructor(scan: Rows, clock: Clock, count: Pick<DiskReads, 'rowsSinceTurn'>) {
    this.#count = count;
    this.#scan = scan;
    this.#clock = clock;
  }

  next(): Promise<Step> {
    if (this.#pending !== undefined) return this.#afterPending(() => this.#step());
    try {
      const step = this.#step();
      return step instanceof Promise ? this.#track(step) : Promise.resolve(step);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  return(): Promise<Step> {
    return this.#afterPending(() => this.#resultOf(undefined));
  }

  throw(error: unknown): Promise<Step> {
    return this.#afterPending(() => this.#fail(error));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #afterPending(step: () => Step | Promise<Step>): Promise<Step> {
    return this.#track(this.#pending?.then(step, step) ?? new Promise((resolve) => resolve(step())));
  }

  #track(step: Promise<Step>): Promise<Step> {
    const tracked = step.finally(() => {
      if (this.#pending === tracked) this.#pending = undefined;
    });
    return (this.#pending = tracked);
  }

  #step(): Step | Promise<Step> {
    if (this.#isDone) return DONE;
    if (this.#rowsLeft-- === 0 || this.#count.rowsSinceTurn++ >= SHARED_CHUNK_ROWS) {
      this.#rowsLeft = CHUNK_ROWS;
      this.#count.rowsSinceTurn = 0;
      return this.#clock.nextTurn().then(() => this.#step());
    }
    try {
      const row = this.#scan.nextAsync();
      if (!(row instanceof Promise)) return this.#resultOf(row);
      return row.then(
        (fetched) => this.#resultOf(fetched),
        (error: unknown) => this.#fail(error),
      );
    } catch (error) {
      return this.#fail(error);
    }
  }

  #resultOf(row: Row | undefined): Step {
    if (row !== undefined) return { value: row, done: false };
    this.#isDone = true;
    this.#scan.close();
    return DONE;
  }

  #fail(error: unknown): never {
    this.#resultOf(undefined);
    throw error;
  }
}

// The common prototype of all asynchronous iterators has `Symbol.asyncDispose`. No global names it.
Object.setPrototypeOf(
  AsyncRowIterator.prototype,
  Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}.prototype)) as object,
);
