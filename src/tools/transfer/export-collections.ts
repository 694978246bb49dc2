/**
 * Completes the Redis collections in the export of a key range. Their element, owner and due rows lie under a reserved prefix, which
 * the range usually does not cover (docs/internals/redis-storage.md). Memory grows by one id for each exported collection.
 */
import type { RowPages, RowRange, RowSnapshot, StoredRow } from '../../api/row-store.js';
import {
  boundsOf,
  isInRange,
  type KeyRange,
  keyAfter,
  keyRangeOf,
} from '../../engine/key-range.js';
import { collectionIdOf, elementSpan } from '../../redis/keyspace/element-keys.js';
import { dueKey, ownerKey } from '../../redis/keyspace/ownership.js';
import { DUE_ROWS, ELEMENT_ROWS } from '../../redis/keyspace/row-keys.js';

/** Keys are kept as Latin-1 strings, which are compact and sort like their bytes. */
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Yields `pages`, the rows of `range` in ascending order, and then the rows that their collections have outside of it. */
export async function* withCollections(
  pages: RowPages,
  range: RowRange,
  source: Pick<RowSnapshot, 'scan'>,
): AsyncGenerator<readonly StoredRow[], void, void> {
  const keys = keyRangeOf(range);
  const coversAll =
    range.limit === undefined &&
    isInRange(keys, ELEMENT_ROWS.start) &&
    isInRange(keys, DUE_ROWS.end);
  if (coversAll || (range.columnFamily ?? 'default') !== 'default') {
    yield* pages;
    return;
  }
  const ids: string[] = [];
  const dueKeys: string[] = [];
  let last: Uint8Array = new Uint8Array(0);
  for await (const page of pages) {
    for (const { value, expiresAt } of page) {
      const id = collectionIdOf(value);
      if (id === undefined) continue;
      ids.push(textOf(id));
      if (expiresAt !== 0) dueKeys.push(textOf(dueKey(expiresAt, id)));
    }
    last = page.at(-1)?.key ?? last;
    yield page;
  }
  const exported = { start: keys.start, end: keyAfter(last) };
  for (const span of spansOf(ids.sort(), dueKeys.sort())) {
    for await (const page of source.scan(boundsOf(span))) {
      const rows = page.filter(({ key }) => !isInRange(exported, key));
      if (rows.length > 0) yield rows;
    }
  }
}

/** Yields the ranges of all rows of the collections, in key order. Both lists must be sorted. */
function* spansOf(ids: readonly string[], dueKeys: readonly string[]): Generator<KeyRange> {
  const only = (key: Uint8Array): KeyRange => ({ start: key, end: keyAfter(key) });
  const isFirst = (text: string, i: number, all: readonly string[]): boolean => text !== all[i - 1];
  const distinct = ids.filter(isFirst);
  for (const id of distinct) yield elementSpan(bytesOf(id));
  for (const id of distinct) yield only(ownerKey(bytesOf(id)));
  for (const key of dueKeys.filter(isFirst)) yield only(bytesOf(key));
}
