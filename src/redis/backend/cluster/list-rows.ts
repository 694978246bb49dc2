/** Lists the keys of internal rows for background tasks, without a common snapshot between pages. */
import { intersectRanges, isEmptyRange } from '../../../base/key-range.js';
import type { Routes } from '../../../client/routing/routes.js';
import { keyAfter } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { RowPage } from '../../backend.js';
import type { RowSpan } from '../../keyspace/row-keys.js';
import { rowOfStored, storedSpanOf } from '../local-rows.js';
import type { ClusterReader } from './cluster-reader.js';

/**
 * The rows of local collections are spread over all regions, and a read wakes a region that hibernates. A page of them therefore ends
 * after this many regions, even if it is empty.
 */
const PAGE_REGIONS_MAX = 8;

export async function listClusterRows(
  reader: ClusterReader,
  routes: Routes,
  span: RowSpan,
  rowsMax: number,
): Promise<RowPage> {
  const { family, start: first, end: last } = storedSpanOf(span);
  const keys: Uint8Array[] = [];
  const expiries: number[] = [];
  let start: Uint8Array | undefined = first;
  for (let left = PAGE_REGIONS_MAX; start !== undefined && left > 0; left--) {
    const border: Uint8Array | undefined =
      family === FAMILY_DEFAULT ? undefined : routes.find(start)?.end;
    const { end } = intersectRanges({ start, end: last }, { start, end: border });
    const call = { family, start, end, rowsMax: rowsMax - keys.length };
    const { rows, isEnd } = await reader.scan(call, reader.begin());
    for (const { key, expiresAt } of rows) {
      keys.push(rowOfStored(family, key));
      expiries.push(expiresAt);
    }
    const stop = isEnd ? undefined : rows.at(-1);
    start = stop === undefined ? end : keyAfter(stop.key);
    if (start !== undefined && isEmptyRange({ start, end: last })) start = undefined;
    if (stop !== undefined || keys.length >= rowsMax) break;
  }
  return { keys, expiries, next: start && rowOfStored(family, start) };
}
