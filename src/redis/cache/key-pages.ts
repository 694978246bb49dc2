/** Lists the keys of all databases in pages, without their values and without a common snapshot. */

import { compareArrays } from '../../base/bytes/bytes.js';
import { collectionSpanOf } from '../../base/rows/foreign-keys.js';
import { type Backend, COUNT_NONE, type RowPage, type View } from '../backend.js';
import { databaseOf, KEY_ROWS, NO_DATABASE, type RowSpan } from '../rows/row-keys.js';

/**
 * The start of the first page. It is also the row key of the empty key, which lies outside the spans of all other keys.
 */
export const FIRST_PAGE = new Uint8Array(0);

/** Returns at most `max` row keys from `start` on, which is FIRST_PAGE or the `next` of a page. A page may be empty. */
export async function keyPageAt(backend: Backend, start: Uint8Array, max: number): Promise<RowPage> {
  if (start.length === 0) return backend.update([start], firstPage, {});
  const at = KEY_ROWS.findIndex(({ end }) => end === undefined || compareArrays(start, end) < 0);
  const page = await backend.listRows({ start, end: (KEY_ROWS[at] as RowSpan).end }, max);
  const isKey = page.keys.map((row) => databaseOf(row) !== NO_DATABASE);
  return {
    keys: page.keys.filter((_, i) => isKey[i]),
    expiries: page.expiries.filter((_, i) => isKey[i]),
    next: (page.next && (collectionSpanOf(page.next)?.end ?? page.next)) ?? KEY_ROWS[at + 1]?.start,
  };
}

function firstPage(view: View): RowPage {
  view.counting = COUNT_NONE;
  const value = view.peek(FIRST_PAGE);
  const next = KEY_ROWS[0]?.start;
  if (value === undefined) return { keys: [], expiries: [], next };
  return { keys: [FIRST_PAGE], expiries: [value.expiresAt], next };
}
