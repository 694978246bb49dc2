/**
 * Converts a time that a user has typed as the bound of an index range, for rows that store their times as text. An
 * index compares text by its characters, so the bound must have the separator and the zone of the stored times.
 */

import { NokvError } from '../../base/errors.js';
import { timeText } from '../../base/text/time-text.js';
import type { DefinedRows } from '../../library/indexes/defined-rows.js';
import { fieldAt } from '../decoded-rows/field-paths.js';
import { type IndexQuery, queryIndex } from '../decoded-rows/index-rows.js';
import { RowFields } from '../decoded-rows/row-fields.js';
import { timeOf } from './condition.js';

/**
 * An ISO time. It captures the character between the day and the time, and the sign, hours and minutes of an offset.
 */
const ZONED_TIME = /^\d{4}-\d\d-\d\d([T ])[\d:.]+(?:Z|([+-])(\d\d)(?::?(\d\d))?)$/;
const LIKE_A_DAY = /^\d{4}-\d\d-\d\d/;

/** The bounds as the user has typed them, before a bare word became a JSON string. */
export type TypedBounds = Pick<IndexQuery, 'from' | 'to'>;

/** Returns the query with its bare times converted. @throws (rejects) as `storedTimeBound` */
export async function withTimeBounds<Q extends IndexQuery>(
  rows: DefinedRows,
  query: Q,
  typed: TypedBounds,
  within?: object,
): Promise<Q> {
  // A bare bound is for the first field, so beside values it merely repeats the first of them.
  if (query.values.length > 0) return query;
  const convert = async (bound: keyof TypedBounds): Promise<string | undefined> =>
    (await storedTimeBound(rows, query, typed[bound] ?? '', within)) ?? query[bound];
  return { ...query, from: await convert('from'), to: await convert('to') };
}

/**
 * Returns the JSON of a bound for the field after those with `values`. It is undefined if `typed` is not a time with a
 * zone, or the field holds no times as text.
 * @throws (rejects) NokvError NOKV_INVALID if the stored times have no zone, or are local times with another offset;
 * the errors of `queryIndex`
 */
export async function storedTimeBound(
  rows: DefinedRows,
  range: Pick<IndexQuery, 'index' | 'values'>,
  typed: string,
  within?: object,
): Promise<string | undefined> {
  const given = ZONED_TIME.exec(typed.trim());
  const timeMs = given ? (timeOf(given[0]) as Date | undefined)?.getTime() : undefined;
  if (given === null || timeMs === undefined) return undefined;
  const example = (await firstText(rows, range, within)) ?? '';
  if (!LIKE_A_DAY.test(example)) return undefined;
  const stored = ZONED_TIME.exec(example);
  // Local times change their offset in summer, so one row does not tell which offset the bound needs.
  if (stored === null || (offsetMsOf(stored) !== 0 && offsetMsOf(stored) !== offsetMsOf(given))) {
    const like = /^[\w:.+ -]{1,40}$/.test(example) ? `, such as ${example}` : '';
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot use the bound '${given[0]}': the index holds text in another form${like}`,
      {
        hint: 'Write the bound in the form of the stored times, and put it in double quotes to compare it as text',
      },
    );
  }
  // Without its zone and its trailing zeros, the bound sorts before every spelling of its time.
  const start = timeText(timeMs + offsetMsOf(stored)).replace(/(?:(?::00)?(?:\.000)?)?Z$/, '');
  return JSON.stringify(start.replace('T', stored[1] ?? 'T'));
}

function offsetMsOf([, , sign, hours = '0', minutes = '0']: RegExpExecArray): number {
  return (sign === '-' ? -1 : 1) * (60 * Number(hours) + Number(minutes)) * 60_000;
}

/** Returns the first text that may be a time, in the field after those with `values`. */
async function firstText(
  rows: DefinedRows,
  { index, values }: Pick<IndexQuery, 'index' | 'values'>,
  within: object | undefined,
): Promise<string | undefined> {
  const from = `[${[...values, '"0000-"'].join(',')}]`;
  try {
    const { fields, pages } = await queryIndex(rows, { index, values, from, reverse: false, limit: 1 }, within);
    for await (const [first] of pages) {
      const row = first && new RowFields(rows.keys.encodings.valueEncoding).decode(first.value);
      const found = fieldAt(row, fields[values.length] ?? '')?.value;
      return [found].flat().find((value) => typeof value === 'string');
    }
  } catch (error) {
    // An index that holds only other types refuses a text. The query itself then reports that.
    if (!(error instanceof NokvError && error.code === 'NOKV_INVALID')) throw error;
  }
  return undefined;
}
