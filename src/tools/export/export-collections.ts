/**
 * Completes the Redis collections in an export. Their element, parent and due rows lie in other column families, or
 * under a reserved prefix that a key range usually does not cover (docs/internals/redis.md). For a key range, memory
 * grows by one id for each exported collection.
 */

import { compareArrays, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { containsKey } from '../../base/key-range.js';
import { keyAfter, keyRangeOf } from '../../engine/key-range.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import { dueKey, parentRowKey } from '../../redis/keyspace/parent-rows.js';
import { collectionIdOf, elementSpan, isLocalId } from '../../redis/rows/element-keys.js';
import {
  DUE_ROWS,
  ELEMENT_ROWS,
  LOCAL_ELEMENT_ROWS,
  LOCAL_PARENT_ROWS,
  type RowSpan,
} from '../../redis/rows/row-keys.js';
import { isLocalRow, scanRows } from '../row-store/export-rows.js';
import type { RowPages, RowSnapshot } from '../row-store/row-store.js';

/** Keys are kept as Latin-1 strings, which are compact and sort like their bytes. */
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

type Source = Pick<RowSnapshot, 'scan'>;
type Pages = AsyncGenerator<readonly StoredRow[], void, void>;

/** True if a range selects all rows of its column family. */
export function isWholeFamily(range: RowRange): boolean {
  const { start, end } = keyRangeOf(range);
  return range.limit === undefined && !start?.length && end === undefined;
}

/**
 * Yields `pages`, the rows of `range` in ascending order, together with the rows that their collections have outside of
 * it.
 */
export async function* withCollections(pages: RowPages, range: RowRange, source: Source): Pages {
  if ((range.columnFamily ?? 'default') !== 'default') yield* pages;
  else if (isWholeFamily(range)) yield* withAllLocalRows(pages, source);
  else yield* withOwnRows(pages, range, source);
}

/** Inserts the rows of all local collections at their place in the key order. */
async function* withAllLocalRows(pages: RowPages, source: Source): Pages {
  const sections = [LOCAL_ELEMENT_ROWS, LOCAL_PARENT_ROWS];
  for await (let page of pages) {
    for (let section = sections[0]; section !== undefined; section = sections[0]) {
      const { end } = section;
      if (compareArrays(page.at(-1)?.key ?? section.start, end) < 0) break;
      const count = page.findIndex(({ key }) => compareArrays(key, end) >= 0);
      if (count > 0) yield page.slice(0, count);
      page = page.slice(count);
      yield* scanRows(source, section);
      sections.shift();
    }
    yield page;
  }
  for (const section of sections) yield* scanRows(source, section);
}

/** Appends the rows of the collections whose heads are in `pages`. */
async function* withOwnRows(pages: RowPages, range: RowRange, source: Source): Pages {
  const keys = keyRangeOf(range);
  const hasFarRows =
    range.limit === undefined && containsKey(keys, ELEMENT_ROWS.start) && containsKey(keys, DUE_ROWS.end);
  const [far, local] = [new Set<string>(), new Set<string>()];
  const dueKeys = new Set<string>();
  let last = EMPTY_BYTES;
  for await (const page of pages) {
    for (const { value, expiresAt } of page) {
      const id = collectionIdOf(value);
      if (id === undefined) continue;
      // An import derives the due row of a local collection from its head.
      if (isLocalId(id)) {
        local.add(textOf(id));
      } else if (!hasFarRows) {
        far.add(textOf(id));
        if (expiresAt !== 0) dueKeys.add(textOf(dueKey(expiresAt, id)));
      }
    }
    last = page.at(-1)?.key ?? last;
    yield page;
  }
  const exported = { start: keys.start, end: keyAfter(last) };
  for (const span of spansOf([...[...far].sort(), ...[...local].sort()], [...dueKeys].sort())) {
    for await (const page of scanRows(source, span)) {
      const rows = page.filter(({ key }) => isLocalRow(key) || !containsKey(exported, key));
      if (rows.length > 0) yield rows;
    }
  }
}

/**
 * Yields the ranges of all rows of the collections. They are in key order if `ids` has the sorted far ids, then the
 * sorted local ones.
 */
function* spansOf(ids: readonly string[], dueKeys: readonly string[]): Generator<RowSpan> {
  const only = (key: Uint8Array): RowSpan => ({ start: key, end: keyAfter(key) });
  for (const id of ids) yield elementSpan(bytesOf(id));
  for (const id of ids) yield only(parentRowKey(bytesOf(id)));
  for (const key of dueKeys) yield only(bytesOf(key));
}
