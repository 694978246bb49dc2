/**
 * Converts the values and the range that the user has typed for an index into values of the types that the index holds.
 */

import { NokvError } from '../../../base/errors.js';
import type { DefinedRows } from '../../../library/indexes/defined-rows.js';
import { type IndexQuery, queryIndex } from '../../../tools/decoded-rows/index-rows.js';
import { checkBound } from '../../../tools/filter/condition.js';
import { storedTimeBound } from '../../../tools/filter/time-bounds.js';
import type { Query } from '../shared/messages.js';
import { type Probe, storedReading } from './readings.js';

type IndexRange = Pick<IndexQuery, 'index' | 'values' | 'from' | 'to'>;

/** @throws (rejects) NokvError NOKV_INVALID for malformed JSON; as `checkBound` and `storedTimeBound` */
export async function indexRangeOf(rows: DefinedRows, query: Query): Promise<IndexRange> {
  const { index = '' } = query;
  const values: string[] = [];
  // A bound starts at the first field, so it repeats the values.
  const boundOf = (json: string): string => `[${[...values, json].join(',')}]`;
  const probe: Probe = {
    hasValue: (json) => hasEntry(rows, { index, values: [...values, json] }),
    hasBetween: (from, to) => hasEntry(rows, { index, values, from: boundOf(from), to: boundOf(to) }),
  };
  for (const text of query.values) values.push(await storedReading(text, probe));
  const typedBound = async (text = ''): Promise<string | undefined> => {
    if (text === '') return undefined;
    // A text that the index holds has been copied from a row, whatever it resembles.
    const isStoredText = await probe.hasValue(JSON.stringify(text));
    if (!isStoredText) checkBound(text);
    const time = isStoredText ? undefined : await storedTimeBound(rows, { index, values }, text);
    return boundOf(time ?? (await storedReading(text, probe)));
  };
  return { index, values, from: await typedBound(query.from), to: await typedBound(query.below) };
}

async function hasEntry(rows: DefinedRows, range: IndexRange): Promise<boolean> {
  try {
    const { pages } = await queryIndex(rows, { ...range, reverse: false, limit: 1 });
    for await (const _ of pages) return true;
  } catch (error) {
    // The index cannot hold such a value, as with a bigint in JSON rows.
    if (!(error instanceof NokvError && error.code === 'NOKV_INVALID')) throw error;
  }
  return false;
}
