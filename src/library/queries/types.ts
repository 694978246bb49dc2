/** The public types of `find`, `live` and filtered counts, which the embedded database and the cluster client share. */

import type { Range } from '../encoding/types.js';
import type { Page, PagePosition } from './page-types.js';

/**
 * Returns true for the rows that belong to a list. It must be synchronous, and must not change its arguments. The
 * filter of a live list may run several times for one row, and must depend only on that row.
 */
export type Filter<K, V> = (value: V, key: K) => boolean | null | undefined;

/** The option `filter`. */
export interface Filtered<K, V> {
  /** Only the rows for which this function returns true. Default: all rows of the range. */
  readonly filter?: Filter<K, V> | undefined;
}

/** A range of keys and a filter. `find`, `count` and `live` of a database or a collection all accept it. */
export interface Query<K = Uint8Array, V = Uint8Array> extends Range<K>, Filtered<K, V> {}

/** The options that `find` takes beside a range. */
export interface FindOptions<K = Uint8Array, V = Uint8Array> extends Filtered<K, V>, PagePosition {
  /** Returns the rows in descending order. Default: false. */
  readonly reverse?: boolean | undefined;
  /**
   * The maximum number of rows to examine. If the call reaches it, the page may be short and still have a cursor. That
   * cursor names the last examined row, even if the filter has rejected it. Default: no limit.
   */
  readonly maxRead?: number | undefined;
  /** Aborts the call. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The result of `find`. */
export interface FoundPage<K = Uint8Array, V = Uint8Array> {
  /** The matching rows in scan order. Without `maxRead`, only the last page has fewer than `limit`. */
  readonly rows: Page<K, V>['rows'];
  /**
   * An opaque, URL-safe string that asks for the next page, which may be empty. It is undefined at the end of the
   * range.
   */
  readonly cursor: string | undefined;
  /** The number of rows that the call has examined, whether they matched or not. */
  readonly examined: number;
}

/** The options that `live` takes beside a range. */
export interface LiveOptions<K = Uint8Array, V = Uint8Array> extends Filtered<K, V> {
  /** Lists the rows in descending order. Default: false. */
  readonly reverse?: boolean | undefined;
  /**
   * The maximum number of rows of the list, from 1 to 10,000. Without it, the list has all matching rows, and its loop
   * throws NOKV_INVALID if there are more than 10,000.
   */
  readonly limit?: number | undefined;
  /** Ends the list. The loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** One state of a live list, read from one snapshot. */
export interface LivePage<K = Uint8Array, V = Uint8Array> {
  /** The matching rows in scan order, up to the `limit`. */
  readonly rows: Page<K, V>['rows'];
  /**
   * Pass it to `find` for the rows that follow, of which there may be none. It is undefined unless the page has
   * reached its `limit`.
   */
  readonly cursor: string | undefined;
}

/**
 * The states of a list, for use in `for await (const { rows } of list)`. Leaving the loop or calling `return()` ends
 * the list.
 */
export interface LiveList<K = Uint8Array, V = Uint8Array> extends AsyncIterableIterator<LivePage<K, V>> {
  /**
   * Returns the current page at the first call. Each later call waits until the page differs from the one that it has
   * last returned.
   */
  next(): Promise<IteratorResult<LivePage<K, V>, undefined>>;
  /** Ends the list, and with it any `for await` loop over it. */
  return(): Promise<IteratorResult<LivePage<K, V>, undefined>>;
  /** Makes the list usable in `for await`. */
  [Symbol.asyncIterator](): this;
}
