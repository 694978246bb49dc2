/**
 * Reads the rows that pass a filter. The filter sees each row as the application does, and only the matches are
 * converted for display, which costs more than the filter itself.
 */

import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import {
  type AppView,
  type DecodedRow,
  type RowCodec,
  type RowSource,
  type ShownPages,
  shownPages,
  type ShownRange,
  type ShownRow,
} from '../decoded-rows/app-view.js';
import { parseTaggedJson } from '../decoded-rows/tagged-json.js';
import type { RowFilter } from './row-filter.js';

export interface RowSearch {
  readonly matches: RowFilter;
  /**
   * Called with the size of each page that was read, after its matches have been consumed. A rejection ends the search.
   */
  readonly onPage: (rows: number) => Promise<void>;
}

/** Like `view.scan`. With `search`, it yields only the matches, and the limit of the range counts those. */
export function searchView(
  view: AppView | RowCodec,
  source: RowSource,
  range: ShownRange,
  search: RowSearch | undefined,
): ShownPages {
  if (search === undefined) return view.scan(source, range);
  const { limit = Infinity, keysOnly = false, ...bounds } = range;
  if ('storedRange' in view) {
    return searchStored(
      view,
      candidatesOf(view, source, view.storedRange(bounds), search),
      { limit, keysOnly },
      search,
    );
  }
  return matchingPages(view.scan(source, bounds), decodedRedisKey, limit, search);
}

/**
 * Yields the rows of a stored range that may match, in the order of its scan. In a defined collection, the key or an
 * index may leave out others. `onPage` then learns of the rows that were read to decide that.
 * @throws (rejects) as `versionCheckOf`
 */
export async function* candidatesOf(
  codec: RowCodec,
  source: RowSource,
  range: RowRange,
  { matches, onPage }: Pick<RowSearch, 'matches'> & Partial<RowSearch>,
): AsyncGenerator<readonly StoredRow[], void, void> {
  if (matches.collection === undefined) {
    yield* source.scan(range);
    return;
  }
  const [{ narrowedRows, SAMPLE_ROWS }, { versionCheckOf }] = await Promise.all([
    import('./narrowed-rows.js'),
    import('./version-check.js'),
  ]);
  const mustKeepVersion = await versionCheckOf(source, matches.collection);
  const narrowed = await narrowedRows(source, codec, matches, range);
  if (narrowed !== undefined) await onPage?.(SAMPLE_ROWS);
  for await (const page of narrowed ?? source.scan(range)) {
    await mustKeepVersion();
    yield page;
  }
  // The key or an index may have selected no page at all.
  if (narrowed !== undefined) await mustKeepVersion();
}

/**
 * Converts stored rows for display. With `search`, it yields only the first `limit` matches, and `pages` must have no
 * limit.
 */
export function searchStored(
  codec: RowCodec,
  pages: ShownPages,
  { limit, keysOnly }: { readonly limit: number; readonly keysOnly: boolean },
  search: RowSearch | undefined,
): ShownPages {
  const found = search && matchingPages(pages, (row) => codec.decodedRow(row), limit, search);
  return shownPages(codec, found ?? pages, keysOnly);
}

/**
 * Yields non-empty pages. An error of `decode` is thrown after the matches that precede it. While the filter has a
 * mismatch, the search reads on beyond its limit, because a later row may have the type.
 */
async function* matchingPages(
  pages: ShownPages,
  decode: (row: ShownRow) => DecodedRow,
  limit: number,
  { matches, onPage }: RowSearch,
): AsyncGenerator<readonly ShownRow[], void, void> {
  let left = limit;
  if (left === 0) return;
  for await (const page of pages) {
    const found: ShownRow[] = [];
    try {
      for (const row of page) {
        const { key, value } = decode(row);
        if (matches(key, value) && found.length < left) found.push(row);
        if (found.length === left && matches.mismatch?.() === undefined) break;
      }
    } catch (error) {
      if (found.length > 0) yield found;
      throw error;
    }
    if (found.length > 0) yield found;
    if ((left -= found.length) === 0 && matches.mismatch?.() === undefined) return;
    await onPage(page.length);
  }
  matches.mismatch?.()?.refuse();
}

/** Only the elements are parsed as tagged JSON, because the field of a hash may have the name of a tag. */
export function decodedRedisKey({ key, value, isValueJson }: ShownRow): DecodedRow {
  if (isValueJson !== true) return { key, value };
  const content = JSON.parse(Buffer.from(value).toString()) as object;
  const untagged = (element: unknown): unknown =>
    typeof element === 'string' ? element : parseTaggedJson(JSON.stringify(element));
  if (Array.isArray(content)) return { key, value: content.map(untagged) };
  return {
    key,
    value: new Map(Object.entries(content).map(([name, one]) => [name, untagged(one)])),
  };
}
