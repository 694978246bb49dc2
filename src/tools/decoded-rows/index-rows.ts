/** Opens the defined collections of the `nokv index` commands, and reads rows in the order of an index. */

import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { DefinedRows } from '../../library/indexes/defined-rows.js';
import type { ByteTransaction } from '../../library/indexes/host.js';
import { definedPaths, openDefined, openIndex } from '../../library/indexes/tools/tools.js';
import { placeOf, type RowStore } from '../row-store/row-store.js';
import { grantedKeysOf } from './collection-grants.js';
import { type CollectionPath, comparePaths, formatPath } from './collections.js';
import { parseTaggedJson } from './tagged-json.js';

const PAGE_ROWS = 256;
/** A page whose size adapts begins with this many rows, and aims at this many bytes. */
const [FIRST_PAGE_ROWS, PAGE_BYTES] = [4, 1024 * 1024];

export interface OpenedCollection {
  readonly path: CollectionPath;
  readonly rows: DefinedRows;
}

/**
 * The rows to read. Each value and bound is JSON text. A bound is an array with the values of the first fields, or the
 * first value.
 */
export interface IndexQuery {
  readonly index: string;
  readonly values: readonly string[];
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  /** The rows begin behind this position of an earlier row. */
  readonly after?: Uint8Array | undefined;
  /** Sizes each page by the rows of the previous one, so that large rows neither stall a server nor fill its memory. */
  readonly adaptsPages?: boolean;
  readonly limit: number;
  readonly reverse: boolean;
}

/**
 * @throws (rejects) NokvError NOKV_INVALID for a bad name; NOKV_NOT_FOUND if the collection is not defined; as
 * `openDefined`
 */
export async function openCollection(store: RowStore, path: CollectionPath): Promise<DefinedRows> {
  const { text } = grantedKeysOf({ collection: path });
  const rows = await openDefined(await placeOf(store), path);
  if (rows !== undefined) return rows;
  throw new NokvError('NOKV_NOT_FOUND', `Cannot use indexes: ${text} is not defined`, {
    hint: '"nokv index list" without --collection lists the indexes of all defined collections',
    details: { collection: formatPath(path) },
  });
}

/**
 * Opens the named collection, or without a name all defined collections, sorted by their names. @throws as
 * `openCollection`
 */
export async function openCollections(store: RowStore, named: CollectionPath | undefined): Promise<OpenedCollection[]> {
  const paths = named ? [named] : await definedPaths(await placeOf(store));
  const opened: OpenedCollection[] = [];
  for (const path of paths.sort(comparePaths)) opened.push({ path, rows: await openCollection(store, path) });
  return opened;
}

/** A stored row, with the position of its entry in the index. */
export interface IndexedRow extends StoredRow {
  readonly position: Uint8Array;
}

/**
 * Returns the fields of the index, and the stored rows that match the query in non-empty pages. Each page has its own
 * snapshot, unless the query reads `within` a transaction.
 * @throws (rejects) NokvError NOKV_INVALID for a value that no row can have; the errors of `Index.page`
 */
export async function queryIndex(
  rows: DefinedRows,
  query: IndexQuery,
  within?: object,
): Promise<{ fields: readonly string[]; pages: AsyncIterable<readonly IndexedRow[]> }> {
  const reader = await openIndex(rows, query.index);
  const { fields } = reader;
  const range = { reverse: query.reverse, ...rangeOf(query, fields) };
  async function* pages(): AsyncGenerator<readonly IndexedRow[], void, void> {
    let { after } = query;
    let pageRows = query.adaptsPages === true ? FIRST_PAGE_ROWS : PAGE_ROWS;
    for (let left = query.limit; left > 0;) {
      const options = { ...range, limit: Math.min(left, pageRows) };
      const { page, next } = await readIn(rows, within, async (transaction) => {
        const found = await orInvalid(async () => reader.positionsIn(transaction, options, after));
        // The stored rows have the expiry times, and JSON numbers with all their digits.
        const entries = await transaction.getEntries(found.rows.map(({ key }) => key));
        const whole = found.rows.map(({ key, position }, i): IndexedRow => {
          const entry = entries[i];
          assert(entry !== undefined, 'index: a row is missing from its own snapshot');
          return { key, value: entry.value, expiresAt: entry.expiresAt, position };
        });
        return { page: whole, next: found.next };
      });
      if (page.length > 0) yield page;
      after = next;
      if (query.adaptsPages === true) {
        const largest = Math.max(1, ...page.map(({ value }) => value.length));
        pageRows = Math.min(PAGE_ROWS, Math.ceil(PAGE_BYTES / largest));
      }
      left = next === undefined ? 0 : left - page.length;
    }
  }
  return { fields, pages: pages() };
}

/**
 * Returns the number of entries that match the query. Outside a transaction, it reads no rows. @throws as `queryIndex`
 */
export async function countIndex(
  rows: DefinedRows,
  query: IndexQuery,
  signal: AbortSignal,
  within?: object,
): Promise<number> {
  if (within === undefined) {
    const reader = await openIndex(rows, query.index);
    return orInvalid(() => reader.count(rangeOf(query, reader.fields), { signal }));
  }
  let count = 0;
  for await (const page of (await queryIndex(rows, query, within)).pages) {
    count += page.length;
    await rows.keys.host.env.clock.nextTurn();
    signal.throwIfAborted();
  }
  return count;
}

async function readIn<T>(
  rows: DefinedRows,
  within: object | undefined,
  read: (transaction: ByteTransaction) => Promise<T>,
): Promise<T> {
  return within === undefined ? rows.keys.host.store.view(read) : read(within as ByteTransaction);
}

function rangeOf({ index, values, from, to }: IndexQuery, fields: readonly string[]): object {
  const invalid = (reason: string, cause?: unknown): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot read index "${index}": ${reason}`, {
      hint: `Give at most one value for each of its fields, in this order: ${fields.join(', ')}`,
      cause,
    });
  const parsed = (json: string): unknown => {
    try {
      return parseTaggedJson(json);
    } catch (cause) {
      throw invalid(`a value is invalid: ${(cause as Error).message}`, cause);
    }
  };
  const boundOf = (json: string | undefined): unknown[] | undefined =>
    json === undefined ? undefined : [parsed(json)].flat();
  const prefix = values.length === 0 ? undefined : values.map(parsed);
  const end = boundOf(to);
  // An empty array leaves either side of the range open, which takes the place of the library's empty prefix.
  const bounds = Object.entries({ prefix, gte: boundOf(from), [end?.length === 0 ? 'lte' : 'lt']: end });
  if (bounds.some(([, tuple = []]) => tuple.length > fields.length)) throw invalid('there are more values than fields');
  return Object.fromEntries(bounds.filter(([, tuple]) => tuple !== undefined));
}

/** Replaces the library's option names in the refusal of a bound (indexes/read/index-bounds.ts). */
function inTermsOfFlags(message: string): string {
  const opposite = message.includes(': gte has several') ? '--to' : '--from';
  return message
    .replace(/: gte (?=has several|must begin)/, ': --from ')
    .replace(/: lte? (?=has several|must begin)/, ': --to ')
    .replace('the values of prefix', 'the given values')
    .replace(
      /add a prefix with .*/,
      `give its leading values as arguments, or add ${opposite} '[]' if you want those rows`,
    );
}

/** Reports the TypeError or RangeError of a bad bound as wrong usage. */
async function orInvalid<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    if (!(cause instanceof TypeError || cause instanceof RangeError)) throw cause;
    throw new NokvError('NOKV_INVALID', inTermsOfFlags(cause.message), {
      hint:
        (cause.message.includes('holds only other types')
          ? `Check the type of the bound: 7 is a number, '"7"' is a string, and '{"$date":"2026-01-31"}' is a date. `
          : 'Give each leading value as its own argument, and repeat those values in --from and --to. ') +
        'docs/guides/application-data.md describes the bounds, and docs/reference/cli.md how values are written',
      cause,
    });
  }
}
