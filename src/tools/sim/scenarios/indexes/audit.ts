/**
 * The oracle of the scenario `indexes`. It sorts a full scan by itself and compares each index with the result, so it
 * shares no code with the entries of the layer or with its `check`.
 */

import { hasCode } from '../../../../base/errors.js';
import type { DefinedRows } from '../../../../library/indexes/defined-rows.js';
import { IndexReader } from '../../../../library/indexes/read/index-reader.js';
import type { DefinedTransaction } from '../../../../library/types/database.js';
import type { Index } from '../../../../library/types/defined.js';
import { Violation } from '../../violation.js';
import type { CallHistory } from './call-history.js';
import { EMAIL, INDEXES, type IndexPlan, isStale, type User, type Users } from './schema.js';

interface Row {
  readonly key: string;
  readonly value: User;
}
export type Reader = Index<string, User, (string | null)[], 'async'>;
type View = DefinedTransaction<string, User, 'async'>;

/** Unlike `index`, this function neither creates the index nor waits for its backfill. */
export const readerOf = (users: Users, index: IndexPlan): Reader =>
  new IndexReader((users as unknown as DefinedRows).keys, index) as unknown as Reader;

/**
 * Returns the fields of each entry of a row. All fields are ASCII text without spaces, and an index sorts a missing
 * field first.
 */
function fieldsOf({ fields, ignoreCase = [], sparse = false }: IndexPlan, { value }: Row): string[] {
  let tuples: string[][] = [[]];
  for (const field of fields) {
    const texts = [value[field] ?? (sparse ? [] : '')].flat();
    const distinct = new Set(texts.map((text) => (ignoreCase.includes(field) ? text.toLowerCase() : text)));
    tuples = tuples.flatMap((tuple) => [...distinct].map((text) => [...tuple, text]));
  }
  return tuples.map((tuple) => tuple.join(' '));
}

/** Returns the row of each entry that an index must have, in the order of the index. */
export const expectedIn = (index: IndexPlan, rows: readonly Row[]): Row[] =>
  rows
    .flatMap((row) => fieldsOf(index, row).map((fields) => ({ row, order: `${fields} ${row.key}` })))
    .sort((a, b) => (a.order < b.order ? -1 : 1))
    .map(({ row }) => row);

const shown = (index: IndexPlan, rows: readonly Row[]): string =>
  rows.map((row) => `${fieldsOf(index, row).join('|')}=${row.key}#${row.value.call}`).join(', ');

/** Compares every readable index with a scan of one snapshot. Returns the number of those indexes. @throws Violation */
export function audit(users: Users, history: CallHistory, limit: number): Promise<number> {
  return users.view(async (view) => {
    const rows: Row[] = [];
    for await (const row of view.scan()) rows.push(row);
    for (const { value } of rows) history.see(value.call);
    mustBeUnique(EMAIL, rows);
    const found = await Promise.all(INDEXES.map((index) => readIndex(view, readerOf(users, index), limit)));
    INDEXES.forEach((index, i) => {
      if (found[i] !== undefined) mustMatch(index, found[i], rows);
    });
    return found.filter(Boolean).length;
  });
}

/** Returns all rows of an index, or undefined if it is absent, stale or unfinished. */
async function readIndex(view: View, reader: Reader, limit: number): Promise<Row[] | undefined> {
  const rows: Row[] = [];
  let cursor: string | undefined;
  try {
    do {
      const page = await view.in(reader).page({ limit, cursor });
      rows.push(...page.rows);
      ({ cursor } = page);
    } while (cursor !== undefined);
    if (limit > rows.length) await mustScanAlike(view, reader, rows);
    return rows;
  } catch (error) {
    if (hasCode(error, 'NOKV_CORRUPTION')) throw new Violation('indexes', String(error));
    const isDropped = hasCode(error, 'NOKV_NOT_FOUND') && reader.name !== EMAIL.name;
    if (isDropped || isStale(error) || hasCode(error, 'NOKV_CHANGED')) return undefined;
    throw error;
  }
}

/** Compares a scan and a count with the rows of the pages. */
async function mustScanAlike(view: View, reader: Reader, rows: readonly Row[]): Promise<void> {
  const index = view.in(reader);
  const [scanned, count] = await Promise.all([index.scan({ reverse: true }).take(Infinity), index.count()]);
  if (count !== rows.length || JSON.stringify(scanned.reverse()) !== JSON.stringify(rows)) {
    throw new Violation('indexes', `the scan or the count of ${reader.name} differs from its pages`);
  }
}

function mustMatch(index: IndexPlan, found: readonly Row[], rows: readonly Row[]): void {
  if (index.unique) mustBeUnique(index, rows);
  const [actual, expected] = [shown(index, found), shown(index, expectedIn(index, rows))];
  if (actual !== expected) {
    throw new Violation('indexes', `index ${index.name} has [${actual}] instead of [${expected}]`);
  }
}

function mustBeUnique(index: IndexPlan, rows: readonly Row[]): void {
  const claims = rows.flatMap((row) => fieldsOf(index, row)).filter((claim) => claim !== '');
  if (new Set(claims).size < claims.length) {
    throw new Violation('indexes', `index ${index.name} has a duplicate: ${shown(index, rows)}`);
  }
}
