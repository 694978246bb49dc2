/**
 * Runs a filter over the rows of a range. `find`, `live` and a filtered count share this loop, in key order and on an
 * index.
 *
 * A page ends directly after its last match. Looking for one more match could read the whole range, and a cursor behind
 * the last match would reveal the key of a row that the filter hides. Only `maxRead` produces such a cursor.
 */

import { checkCallbacks } from '../../base/arguments/early-checks.js';
import { checkNames } from '../../base/arguments/option-names.js';
import { rangeError, typeError } from '../../base/errors.js';
import { isPromiseLike } from '../../base/realms.js';
import { unlessAborted } from '../../base/time/aborted.js';
import type { RowFormat } from '../encoding/row-format.js';
import { encodeCursor } from './cursor.js';
import { type PagePlan, planPage, type StoredTest } from './page-plan.js';
import { type ListedRow, PENDING, type RowSource, SKIPPED } from './row-source.js';
import type { Filter, FindOptions, FoundPage } from './types.js';

export type AnyFilter = Filter<unknown, unknown>;

/** The validated options of a call. */
export interface Search {
  readonly filter: AnyFilter | undefined;
  readonly maxRead: number;
  readonly signal: AbortSignal | undefined;
  /** The remaining options, which are those of `page`. */
  readonly page: object;
}

/** Opens the rows of a search, passes them to `read`, and closes them. It may do so again if it loses its snapshot. */
export type WithRows<R extends ListedRow = ListedRow> = <T>(read: (source: RowSource<R>) => Promise<T>) => Promise<T>;

const COUNT_NAMES: ReadonlySet<string> = new Set(['signal']);
const STORED_TEST = Symbol('stored test');

/** Gives a filter a test that rejects rows before they are decoded. */
export function withStoredTest(filter: AnyFilter, test: StoredTest): AnyFilter {
  return Object.assign(filter, { [STORED_TEST]: test });
}

export function storedTestOf({ filter }: Search): StoredTest | undefined {
  return (filter as { readonly [STORED_TEST]?: StoredTest } | undefined)?.[STORED_TEST];
}

/** True if the options of a call have `where` or `orderBy`, even an undefined one. */
export function isFieldQuery(options: unknown): options is { readonly where: unknown } | { readonly orderBy: unknown } {
  return typeof options === 'object' && options !== null && ('where' in options || 'orderBy' in options);
}

/** @throws TypeError */
export function checkFilter(filter: unknown): void {
  if (filter !== undefined && typeof filter !== 'function') {
    throw typeError('Cannot use options: filter must be a function of the value and the key');
  }
}

/** Validates the options of `find` or `live`. @throws TypeError, RangeError */
export function searchOf(options: object, names: ReadonlySet<string>): Search {
  checkNames(options, names);
  checkCallbacks(options);
  // The rows of a page always own their memory, so `reuse` has no effect, as in `page`.
  const given = options as FindOptions<unknown, unknown> & { keysOnly?: unknown; reuse?: unknown };
  const { filter, maxRead = Infinity, signal, reuse: _, ...page } = given;
  checkFilter(filter);
  if (filter !== undefined && Boolean(page.keysOnly)) {
    throw typeError('Cannot use options: a filter needs the values, so leave out keysOnly');
  }
  if (maxRead !== Infinity && !(Number.isInteger(maxRead) && maxRead >= 1)) {
    throw rangeError('Cannot use options: maxRead must be an integer from 1');
  }
  return { filter, maxRead, signal: signal ?? undefined, page };
}

/** Validates the two arguments of a count. @throws TypeError */
export function countSearchOf(range: object, options: object, names: ReadonlySet<string>): Search {
  const { filter, page } = searchOf(range, names);
  const { signal } = searchOf(options, COUNT_NAMES);
  return { filter, maxRead: Infinity, signal, page };
}

/** Like `planPage`, but the scan has no limit, because any number of rows may be rejected. */
export function planSearch(format: RowFormat, search: Search): PagePlan {
  const plan = planPage(format, search.page);
  (plan.scan as { limit: number | undefined }).limit = undefined;
  return plan;
}

/** @throws whatever the filter throws; TypeError if it returns a promise, which would count as true */
export function matches(filter: AnyFilter | undefined, { key, value }: ListedRow): boolean {
  const result: unknown = filter === undefined || filter(value, key);
  if (typeof result === 'boolean') return result;
  if (!isPromiseLike(result)) return Boolean(result);
  // The error below reports the mistake, so a later rejection must not also end the process.
  result.then(undefined, () => undefined);
  throw typeError('Cannot use filter: it has returned a promise, but it must be synchronous');
}

/**
 * Passes the matching rows to `accept` until that function returns false, the range ends, or `maxRead` rows have been
 * examined. `isStopped` is false at the end of the range.
 */
export async function examine<R extends ListedRow>(
  source: RowSource<R>,
  { filter, maxRead, signal }: Omit<Search, 'page'>,
  accept: (row: R) => boolean,
): Promise<{ readonly examined: number; readonly isStopped: boolean }> {
  for (let examined = 0; ;) {
    const row = source.next();
    if (row === undefined) return { examined, isStopped: false };
    if (row === PENDING) {
      await source.wait();
      signal?.throwIfAborted();
      continue;
    }
    examined++;
    const isFull = row !== SKIPPED && matches(filter, row) && !accept(row);
    if (isFull || examined === maxRead) return { examined, isStopped: true };
  }
}

export function findIn(withRows: WithRows, search: Search): Promise<FoundPage<unknown, unknown>> {
  return abortable(withRows, search, async (source) => {
    const { plan } = source;
    const rows: ListedRow[] = [];
    const accept = (row: ListedRow): boolean => rows.push(row) < plan.limit;
    const { examined, isStopped } = await examine(source, search, accept);
    const last = isStopped ? source.position() : undefined;
    return { rows, cursor: last && encodeCursor(plan, last), examined };
  });
}

export function countIn(withRows: WithRows, search: Search): Promise<number> {
  return abortable(withRows, search, async (source) => {
    let count = 0;
    await examine(source, search, () => ++count > 0);
    return count;
  });
}

/** An abort ends the call at once, even if a request to a cluster is still pending. */
function abortable<T>(withRows: WithRows, { signal }: Search, read: (source: RowSource) => Promise<T>): Promise<T> {
  signal?.throwIfAborted();
  return signal === undefined ? withRows(read) : unlessAborted(withRows(read), signal);
}

/** Passes an open source to `read`, and closes it afterwards. */
export async function closing<R extends ListedRow, T>(
  source: RowSource<R>,
  read: (source: RowSource<R>) => Promise<T>,
): Promise<T> {
  try {
    return await read(source);
  } finally {
    source.close();
  }
}
