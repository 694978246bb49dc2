/** Converts the values and the range that the user has typed for an index into values of the types that the index holds. */
import { NokvError } from '../../base/errors.js';
import { timeText } from '../../base/text/time-text.js';
import type { DefinedRows } from '../../indexes/defined-rows.js';
import { type IndexQuery, queryIndex } from '../../transfer/app-data/index-rows.js';
import type { Query } from '../shared/messages.js';
import { parseShownTime, type Probe, storedReading } from './readings.js';

type IndexRange = Pick<IndexQuery, 'index' | 'values' | 'from' | 'to'>;

/** @throws (rejects) NokvError NOKV_INVALID for malformed JSON; the errors of `queryIndex` */
export async function indexRangeOf(rows: DefinedRows, query: Query): Promise<IndexRange> {
  const { index = '' } = query;
  const values: string[] = [];
  // A bound starts at the first field, so it repeats the values.
  const boundOf = (json: string): string => `[${[...values, json].join(',')}]`;
  const probe: Probe = {
    hasValue: (json) => hasEntry(rows, { index, values: [...values, json] }),
    hasBetween: (from, to) =>
      hasEntry(rows, { index, values, from: boundOf(from), to: boundOf(to) }),
  };
  for (const text of query.values) values.push(await storedReading(text, probe));
  const typedBound = async (text = ''): Promise<string | undefined> => {
    if (text === '') return undefined;
    // JSON stores a date as ISO text in UTC, so a time must be compared in that form, unless the index has this very text.
    const timeMs =
      rows.keys.encodings.valueEncoding === 'json' && text.includes(':')
        ? parseShownTime(text)
        : undefined;
    const isTime = timeMs !== undefined && !(await probe.hasValue(JSON.stringify(text)));
    return boundOf(isTime ? JSON.stringify(timeText(timeMs)) : await storedReading(text, probe));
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
