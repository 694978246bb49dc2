/** The row source of a `ClusterLevel`'s three iterators. It reads one snapshot, and opens a new scan after each seek. */
import type { DatabaseRows, DatabaseScan, DatabaseSnapshot } from '../api/database.js';
import { rethrow } from './errors.js';
import type { Data } from './format.js';
import { aborted, type ItemOptions, type Items, type Range, rangeFrom } from './rows.js';

export interface ClusterSource {
  readonly rows: DatabaseRows;
  readonly range: Range;
  readonly snapshot: Promise<DatabaseSnapshot>;
  /** True if the iterator has taken the snapshot, and must close it. */
  readonly isOwnSnapshot: boolean;
}

/** The most rows that one call of `nextv` returns. */
const TAKEN_MAX = 1000;

export class ClusterRows<T> implements Items<T> {
  readonly #source: ClusterSource;
  readonly #options: ItemOptions<T>;
  /** The range from the last seek on, or undefined if that seek has left the iterator's range. */
  #range: Range | undefined;
  #scan: DatabaseScan | undefined;

  constructor(source: ClusterSource, options: ItemOptions<T>) {
    this.#source = source;
    this.#options = options;
    this.#range = source.range;
  }

  async next(): Promise<T | undefined> {
    return (await this.take(1))[0];
  }

  async take(count: number): Promise<T[]> {
    const items = await this.#read(Math.min(count, TAKEN_MAX)).catch(rethrow);
    if (this.#options.signal?.aborted === true) throw aborted();
    return items;
  }

  /** abstract-level neither seeks nor closes an iterator while the promise is pending. */
  async #read(count: number): Promise<T[]> {
    if (this.#range === undefined) return [];
    const { keysOnly, itemOf } = this.#options;
    const { limit, ...bounds } = this.#range;
    const snapshot = await this.#source.snapshot;
    const options = { keysOnly, snapshot, limit: limit < 0 ? Infinity : limit, ...bounds };
    this.#scan ??= this.#source.rows.scan(options);
    return (await this.#scan.take(count)).map(itemOf);
  }

  seek(target: Data): void {
    this.#scan?.close();
    this.#scan = undefined;
    // The scan is opened later, and the caller may reuse its buffer.
    this.#range = rangeFrom(this.#source.range, Buffer.from(target));
  }

  async close(): Promise<void> {
    this.#scan?.close();
    if (this.#source.isOwnSnapshot) await closeSnapshot(this.#source.snapshot);
  }
}

/** Closes a snapshot once it has been taken. Only reads report that it could not be taken. */
export async function closeSnapshot(taking: Promise<DatabaseSnapshot>): Promise<void> {
  (await taking.catch(() => undefined))?.close();
}
