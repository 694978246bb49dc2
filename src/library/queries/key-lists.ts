/** `find`, `live` and the filtered count of a database or a collection, whose lists are in key order. */

import { detach } from '../../base/bytes/bytes.js';
import { keyRangeOf } from '../../engine/key-range.js';
import { BYTE_ROWS, callFormat } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { LiveHost } from './feeds.js';
import {
  closing,
  countIn,
  countSearchOf,
  findIn,
  planSearch,
  type Search,
  searchOf,
  storedTestOf,
  type WithRows,
} from './find.js';
import { LivePages, type ShownRow } from './live-list.js';
import type { PagePlan } from './page-plan.js';
import { PENDING, type RowSource, SKIPPED } from './row-source.js';
import type { FoundPage, LiveList } from './types.js';

/** A database, a collection or a transaction's view of one. */
export interface ListedView {
  readonly format: RowFormat;
  /** Opens the rows of a plan, decoded with `format`. */
  openRows(plan: PagePlan, format: RowFormat, maxRead: number): RowSource;
}

const RANGE = 'prefix gte gt lte lt columnFamily keyEncoding valueEncoding filter';
/** The scan refuses those of these options that its kind of database lacks. */
const PAST = 'snapshot version asOf staleMs';
const namesOf = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const FIND_NAMES = namesOf(`${RANGE} ${PAST} reverse limit cursor keysOnly reuse maxRead signal`);
const COUNT_NAMES = namesOf(`${RANGE} ${PAST}`);
const LIVE_NAMES = namesOf(`${RANGE} reverse limit signal`);

function planRows(format: RowFormat, search: Search): PagePlan {
  const plan = planSearch(format, search);
  if (search.filter !== undefined) plan.mayMatch = storedTestOf(search);
  return plan;
}

function rowsOf(view: ListedView, format: RowFormat, search: Search): WithRows {
  return (read) => closing(view.openRows(planRows(format, search), format, search.maxRead), read);
}

/** `format` has the encodings of the call. */
export function findRows(view: ListedView, format: RowFormat, options: object): Promise<FoundPage<unknown, unknown>> {
  const search = searchOf(options, FIND_NAMES);
  return findIn(rowsOf(view, format, search), search);
}

/** `countKeys` counts a range without a filter, which needs no values. */
export async function countMatches(
  view: ListedView,
  range: object,
  options: object,
  countKeys: (range: object) => Promise<number>,
): Promise<number> {
  const { filter, ...bounds } = range as { readonly filter?: unknown };
  return filter === undefined ? countKeys(bounds) : countRows(view, range, options);
}

/** Counts by walking over the rows, which a transaction can do too. Without a filter, it reads only their keys. */
export function countRows(view: ListedView, range: object, options: object): Promise<number> {
  const search = countSearchOf(range, options, COUNT_NAMES);
  if (search.filter === undefined) Object.assign(search.page, { keysOnly: true });
  return countIn(rowsOf(view, callFormat(view.format, range), search), search);
}

/** Each read opens its rows through the result of `viewNow`, which checks the definition of a defined collection. */
export function liveRows(host: LiveHost, viewNow: () => ListedView, options: object): LiveList<unknown, unknown> {
  const search = searchOf(options, LIVE_NAMES);
  const format = callFormat(viewNow().format, search.page);
  const given = planRows(format, search);
  // The range owns its bytes, so the caller may reuse those of its bounds.
  const { start, end } = keyRangeOf(given.scan);
  const { columnFamily, reverse } = given.scan;
  const scan = { gte: start, lt: end, columnFamily, reverse } as PagePlan['scan'];
  const plan = { ...given, scan };
  return new LivePages(host, search, {
    rows: { start, end, columnFamily },
    format,
    open: (read) => {
      const view = viewNow();
      const source = view.openRows(plan, BYTE_ROWS, Infinity);
      const shown = shownRows(source, callFormat(view.format, search.page));
      return closing(shown, () => read(shown, ({ key }) => [key]));
    },
  });
}

/** Decodes the rows of a source of bytes, and keeps their stored form. */
function shownRows(source: RowSource, format: RowFormat): RowSource<ShownRow> {
  return {
    plan: source.plan,
    get expiresAt() {
      return source.expiresAt;
    },
    next() {
      const row = source.next();
      if (row === undefined || row === PENDING || row === SKIPPED) return row;
      const [storedKey, bytes] = [row.key as Uint8Array, row.value as Uint8Array];
      // A decoder may keep or change the bytes that it is given, and so may the consumer of the list.
      const key = format.keyFrom(detach(storedKey, 0, storedKey.length));
      const value = format.valueFromPart(bytes, 0, bytes.length, key);
      return { key, value, storedKey, bytes, position: storedKey };
    },
    wait: () => source.wait(),
    position: () => source.position(),
    close: () => source.close(),
  };
}
