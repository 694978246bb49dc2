/**
 * Converts the values and the range that the user has typed for an index into values of the types that the index holds.
 */

import { NokvError } from '../../../base/errors.js';
import { timeText } from '../../../base/text/time-text.js';
import type { DefinedRows } from '../../../library/indexes/defined-rows.js';
import { fieldAt } from '../../../tools/decoded-rows/field-paths.js';
import { type IndexQuery, queryIndex } from '../../../tools/decoded-rows/index-rows.js';
import { RowFields } from '../../../tools/decoded-rows/row-fields.js';
import { checkBound } from '../../../tools/filter/condition.js';
import type { Query } from '../shared/messages.js';
import { parseShownTime, type Probe, storedReading } from './readings.js';

type IndexRange = Pick<IndexQuery, 'index' | 'values' | 'from' | 'to'>;

/** An ISO time in UTC. It captures the character between the day and the time. */
const UTC_TIME = /^\d{4}-\d\d-\d\d([T ])[\d:.]+(?:Z|\+00(?::?00)?)$/;

/** @throws (rejects) NokvError NOKV_INVALID for malformed JSON; as `checkBound`; the errors of `queryIndex` */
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
    const timeMs =
      rows.keys.encodings.valueEncoding === 'json' && text.includes(':') ? parseShownTime(text) : undefined;
    if (timeMs === undefined || isStoredText) return boundOf(await storedReading(text, probe));
    // JSON stores a time as text, so the bound must have the form of the stored times. Those in another zone than UTC
    // need it as typed.
    const stored = await firstText(rows, { index, values, from: boundOf('"0000-"') });
    const separator = UTC_TIME.exec(stored ?? '')?.[1];
    if (separator === undefined) return boundOf(JSON.stringify(text));
    // Without its zone and a fraction of zero, the bound sorts before every spelling of its time.
    const start = timeText(timeMs).replace(/(?:\.000)?Z$/, '');
    return boundOf(JSON.stringify(start.replace('T', separator)));
  };
  return { index, values, from: await typedBound(query.from), to: await typedBound(query.below) };
}

/** Returns the text that the first JSON row of a range has in the field after those with `values`. */
async function firstText(rows: DefinedRows, range: IndexRange): Promise<string | undefined> {
  const { fields, pages } = await queryIndex(rows, { ...range, reverse: false, limit: 1 });
  for await (const [first] of pages) {
    const row = first && new RowFields('json').decode(first.value);
    const found = fieldAt(row, fields[range.values.length] ?? '')?.value;
    return [found].flat().find((value) => typeof value === 'string');
  }
  return undefined;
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
