/**
 * The row source of a `Level`'s three iterators. It reads ahead from a snapshot taken at its creation, and yields to
 * the event loop between batches, so that a long loop over `next()` does not starve other work. While the disk is slow,
 * it does not block on it.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { KIB, MIB } from '../../base/limits.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { Row } from '../../engine/read/row.js';
import type { Scan } from '../../engine/read/scan.js';
import type { Awaitable, DatabaseRow } from '../types/database.js';
import type { Db } from '../types/embedded.js';
import { LevelError, levelError, rethrow } from './errors.js';
import type { Data } from './format.js';

/** An encoded range from abstract-level, with at most one bound at each end. */
export interface Range {
  readonly gte?: Data;
  readonly gt?: Data;
  readonly lte?: Data;
  readonly lt?: Data;
  readonly reverse: boolean;
  /** -1 means no limit. */
  readonly limit: number;
}

/** The items of an iterator: its keys, values or entries. */
export interface Items<T> {
  next(): Awaitable<T | undefined>;
  take(count: number): Awaitable<T[]>;
  seek(target: Data): void;
  close(): Awaitable<void>;
}

/** How an iterator reads rows and turns them into items. */
export interface ItemOptions<T> {
  readonly keysOnly: boolean;
  readonly signal: AbortSignal | undefined;
  /** The maximum number of bytes in one batch. */
  readonly bytesMax: number | undefined;
  readonly itemOf: (row: DatabaseRow) => T;
  /** True if `itemOf` copies what it needs and keeps no reference to the row's memory. */
  readonly isCopied: boolean;
}

interface RowsOptions<T> extends ItemOptions<T> {
  readonly range: Range;
  /** The caller's snapshot, which stays open while it is being read. */
  readonly snapshot: Snapshot | undefined;
}

/** The items of one read, and the limits at which it ends. */
interface Batch<T> {
  readonly items: T[];
  readonly count: number;
  readonly bytesMax: number;
  bytes: number;
}

/** The growth factor of the read-ahead. It starts small, because callers often want only one row. */
const AHEAD_GROWTH = 16;
const AHEAD_MAX = 256;
const AHEAD_BYTES = 64 * KIB;
const MANY_BYTES = MIB;

export class Rows<T> implements Items<T> {
  readonly #db: Db;
  readonly #options: RowsOptions<T>;
  readonly #snapshot: Snapshot;
  /** The range that remains to be read, or undefined at the end. */
  #range: Range | undefined;
  /** The scan is opened by the first read, because a seek often comes first. */
  #scan: Scan | undefined = undefined;
  /** Items [#at, length) are read and not handed out. */
  #items: T[] = [];
  #at = 0;
  #ahead: number;
  /** True if the next batch may be read without yielding: nothing was read yet, and the iterator cannot be aborted. */
  #isFresh: boolean;

  constructor(db: Db, options: RowsOptions<T>) {
    this.#db = db;
    this.#options = options;
    this.#snapshot = options.snapshot ?? db.snapshot();
    this.#range = options.range;
    this.#ahead = firstAhead(options.range);
    this.#isFresh = options.signal === undefined;
  }

  /** The next item; undefined at the end. */
  next(): T | undefined | Promise<T | undefined> {
    if (this.#at < this.#items.length) return this.#items[this.#at++];
    if (this.#range === undefined) return undefined;
    return this.#isFresh ? this.#readAhead() : this.#nextTurn().then(() => this.#readAhead());
  }

  /** Up to `count` items, at least one unless it is at its end. */
  take(count: number): T[] | Promise<T[]> {
    if (this.#at < this.#items.length) {
      const items = this.#items.slice(this.#at, this.#at + count);
      this.#at += items.length;
      return items;
    }
    const bytesMax = this.#options.bytesMax ?? MANY_BYTES;
    if (this.#isFresh) return this.#read(count, bytesMax);
    return this.#nextTurn().then(() => this.#read(count, bytesMax));
  }

  /** Moves to the first item at or after `target` in iteration order. A target outside the range ends the iteration. */
  seek(target: Data): void {
    this.#end();
    this.#items = [];
    this.#at = 0;
    const { range, signal } = this.#options;
    this.#ahead = firstAhead(range);
    this.#isFresh = signal === undefined;
    this.#range = rangeFrom(range, target);
  }

  close(): void {
    this.#end();
    this.#items = [];
    this.#at = 0;
    if (this.#options.snapshot === undefined) this.#snapshot.close();
  }

  #open({ reverse, limit: _, ...bounds }: Range): Scan {
    const { keysOnly, isCopied } = this.#options;
    const snapshot = this.#snapshot;
    return this.#db.scan({ ...bounds, reverse, keysOnly, snapshot, reuse: isCopied }) as unknown as Scan;
  }

  #nextTurn(): Promise<void> {
    return this.#db.parts.env.clock.nextTurn();
  }

  #end(): void {
    this.#scan?.close();
    this.#scan = undefined;
    this.#range = undefined;
  }

  #readAhead(): T | undefined | Promise<T | undefined> {
    const items = this.#read(this.#ahead, this.#options.bytesMax ?? AHEAD_BYTES);
    this.#ahead = Math.min(AHEAD_GROWTH * this.#ahead, AHEAD_MAX);
    return items instanceof Promise ? items.then((all) => this.#firstOf(all)) : this.#firstOf(items);
  }

  /** Keeps the other items for the following calls. */
  #firstOf(items: T[]): T | undefined {
    this.#items = items;
    this.#at = 1;
    return items[0];
  }

  #read(count: number, bytesMax: number): T[] | Promise<T[]> {
    if (this.#options.signal?.aborted === true) throw aborted();
    this.#isFresh = false;
    return this.#fill({ items: [], count, bytesMax, bytes: 0 });
  }

  /** abstract-level neither seeks nor closes an iterator while the promise is pending. */
  #fill(batch: Batch<T>): T[] | Promise<T[]> {
    const { items, count, bytesMax } = batch;
    const { asyncReader } = this.#db.parts;
    try {
      while (this.#range !== undefined && items.length < count) {
        if (batch.bytes >= bytesMax && batch.bytes > 0) break;
        const scan = (this.#scan ??= this.#open(this.#range));
        const next = asyncReader.isDiskSlow ? scan.nextAsync() : scan.next();
        if (next instanceof Promise) return next.then((row) => this.#fill(this.#add(batch, row)), rethrow);
        this.#add(batch, next);
      }
    } catch (error) {
      throw levelError(error);
    }
    return items;
  }

  /** Adds a row to the batch, or ends the iteration if there is none. */
  #add(batch: Batch<T>, row: Row | undefined): Batch<T> {
    if (row === undefined) {
      this.#end();
    } else {
      batch.bytes += row.key.length + row.value.length;
      batch.items.push(this.#options.itemOf(row));
    }
    return batch;
  }
}

/** Returns the size of the first batch: the whole limit if it is small, and otherwise one row. */
function firstAhead({ limit }: Range): number {
  return limit > 0 && limit <= AHEAD_MAX ? limit : 1;
}

export function aborted(): Error {
  const error = new LevelError('Iterator has been aborted', 'LEVEL_ABORTED');
  error.name = 'AbortError';
  return error;
}

/** Normalizes a range. If one end has both kinds of bound, abstract-level uses the inclusive one. */
export function rangeOf({ gte, gt, lte, lt, reverse, limit }: Range): Range {
  return {
    ...(gte !== undefined ? { gte } : gt !== undefined ? { gt } : {}),
    ...(lte !== undefined ? { lte } : lt !== undefined ? { lt } : {}),
    reverse,
    limit,
  };
}

/** Returns what remains of a range after a seek, or undefined if the target lies outside it. */
export function rangeFrom(range: Range, target: Data): Range | undefined {
  if (!isWithin(range, target)) return undefined;
  return range.reverse ? without(range, 'lt', { lte: target }) : without(range, 'gt', { gte: target });
}

/** Returns the range with one bound replaced. */
function without(range: Range, bound: 'gt' | 'lt', by: Partial<Range>): Range {
  const { [bound]: _, ...others } = range;
  return { ...others, ...by };
}

function isWithin({ gte, gt, lte, lt }: Range, target: Data): boolean {
  const order = (bound: Data): number => compareArrays(Buffer.from(target), Buffer.from(bound));
  if (gt !== undefined ? order(gt) <= 0 : gte !== undefined && order(gte) < 0) return false;
  return lt !== undefined ? order(lt) < 0 : lte === undefined || order(lte) <= 0;
}
