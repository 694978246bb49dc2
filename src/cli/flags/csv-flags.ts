/** The flags with which `nokv import` reads CSV or plain JSON objects, and the choice between CSV and JSON Lines. */

import { boolean, integer, option, string } from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { previewOf, utf8Chunks } from '../../env/input-text.js';
import {
  COLUMN_TYPES,
  type ColumnType,
  CSV_NAME,
  type CsvOptions,
  JSON_NAME,
  type ObjectFields,
} from '../../tools/json-lines/import-format.js';
import type { Source } from '../io/source.js';
import { inGroup, toggle } from './flag-builders.js';

/** The number of leading bytes that tell JSON objects from CSV. */
export const FORMAT_HEAD_BYTES = 16;
const GROUP = 'CSV';
const CHARSET_VARIABLE = 'NOKV_CSV_CHARSET';

const JSON_HINT =
  'Omit the CSV flags. JSON has its own types, and a merge keeps the fields that a line omits. If the file is CSV, give --format csv';

/** These flags apply to the columns of CSV, and to the fields of JSON objects. */
const fieldFlags = inGroup(GROUP, {
  'key-column': string({
    description:
      'column or JSON field that holds the keys; repeat it for a tuple, with --key-encoding ordered ' +
      '(default: the key that the collection is defined with, or key)',
    env: 'NOKV_KEY_COLUMN',
    helpValue: 'NAME',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'value-column': string({
    description:
      'column or JSON field that holds the values (default: an object of all of them; in CSV with only the columns key and value, value)',
    env: 'NOKV_VALUE_COLUMN',
    helpValue: 'NAME',
  }),
  charset: string({
    description:
      'charset of a file without a byte order mark, such as windows-1252 for Western Excel, or shift_jis (default utf-8)',
    env: CHARSET_VARIABLE,
    helpValue: 'NAME',
  }),
});

const csvOnlyFlags = inGroup(GROUP, {
  'column-type': string({
    description: `type of a column, one of ${COLUMN_TYPES.join(', ')}; repeatable (default: that of the stored rows, or text)`,
    env: 'NOKV_COLUMN_TYPE',
    helpValue: 'NAME=TYPE',
    multiple: true,
    multipleNonGreedy: true,
  }),
  columns: string({
    description: 'names of the columns of a file without a header (default: those of the header)',
    env: 'NOKV_CSV_COLUMNS',
    helpValue: 'NAME,...',
  }),
  delimiter: string({
    description: 'character between cells, or the word tab (default: that of the sep= line or the header)',
    env: 'NOKV_CSV_DELIMITER',
    helpValue: 'CHARACTER',
  }),
  quotes: boolean({
    description:
      'quotes enclose cells; --no-quotes makes them ordinary characters (default: they do, but a tab-separated file is ' +
      'refused where a quote may hide rows)',
    env: 'NOKV_CSV_QUOTES',
    allowNo: true,
  }),
  'header-line': integer({
    description: 'number of the line that has the header (default: the first line that is not blank)',
    env: 'NOKV_CSV_HEADER_LINE',
    helpValue: 'N',
    min: 1,
    exclusive: ['columns'],
  }),
  decimal: option({
    description: 'decimal mark in columns of type number (default point)',
    env: 'NOKV_CSV_DECIMAL',
    options: ['point', 'comma'] as const,
  })(),
  'date-order': option({
    description: 'order of day, month and year in dates such as 01/02/2026 (default: such dates are refused)',
    env: 'NOKV_CSV_DATE_ORDER',
    options: ['dmy', 'mdy'] as const,
  })(),
  'time-zone': string({
    description:
      'zone of the dates that name none, such as UTC or Europe/Berlin (default: UTC for a day; a time of day is refused)',
    env: 'NOKV_CSV_TIME_ZONE',
    helpValue: 'ZONE',
  }),
  'empty-as-null': toggle({
    description: 'import the empty cells of text columns as null',
    env: 'NOKV_CSV_EMPTY_AS_NULL',
  }),
  'omit-empty': toggle({
    description: 'leave the empty cells of all columns out of their rows',
    env: 'NOKV_CSV_OMIT_EMPTY',
    exclusive: ['empty-as-null'],
  }),
});

export const csvFlags = {
  format: option({
    description:
      'format of the file (default: that of the extension .csv, .tsv, .jsonl, .ndjson or .json; otherwise jsonl, or csv with a CSV flag ' +
      'unless the file begins with a JSON object)',
    env: 'NOKV_IMPORT_FORMAT',
    options: ['jsonl', 'csv'] as const,
  })(),
  ...fieldFlags,
  ...csvOnlyFlags,
};

type CsvFlags = Omit<InferredFlags<typeof csvFlags>, 'json'>;

/**
 * True if `importFormatOf` needs the start of the source. Other imports create their database before they wait for a
 * pipe.
 */
export function needsHead(flags: CsvFlags): boolean {
  return (flags['key-column'] ?? flags['value-column'] ?? flags.charset ?? csvOnlyFlagIn(flags)) !== undefined;
}

function csvOnlyFlagIn(flags: CsvFlags): keyof typeof csvOnlyFlags | undefined {
  return (Object.keys(csvOnlyFlags) as (keyof typeof csvOnlyFlags)[]).find(
    (name) => flags[name] !== undefined && (flags[name] !== false || name === 'quotes'),
  );
}

/**
 * Returns the source as UTF-8 if --charset names its encoding. Its size is then unknown.
 * @throws (rejects) NokvError NOKV_INVALID for an unknown charset
 */
export async function withCharset(source: Source, { charset }: CsvFlags): Promise<Source> {
  if (charset === undefined) return source;
  // This import adds the large tables of the Asian charsets to the decoder.
  const { normalizeEncoding } = await import('@exodus/bytes/encoding.js');
  const encoding = normalizeEncoding(charset);
  if (encoding === null || encoding === 'replacement') {
    const hint = 'Give a name such as utf-8, windows-1252, windows-1251 or shift_jis';
    throw invalid('charset', `there is no charset "${charset}"`, hint);
  }
  const { name, chunks, reread } = source;
  return {
    ...source,
    chunks: utf8Chunks(chunks, name, encoding),
    bytes: encoding === 'utf-8' ? source.bytes : undefined,
    ...(reread && { reread: () => utf8Chunks(reread(), name, encoding) }),
  };
}

/**
 * Returns the options of the CSV reader, or the fields to take from JSON objects, or undefined if the source has the
 * JSON Lines of an export. `head` is the start of the source. @throws NokvError NOKV_INVALID
 */
export function importFormatOf(flags: CsvFlags, source: Source, head: Buffer): CsvOptions | ObjectFields | undefined {
  const given = csvOnlyFlagIn(flags);
  const isCsv = (flags.format ?? formatOfName(source) ?? formatOfHead(flags, head)) === 'csv';
  if (!isCsv && given !== undefined) {
    throw flags.format === undefined
      ? invalid(given, 'it applies only to CSV, and the file has lines of JSON', JSON_HINT)
      : invalid(given, 'it applies only to CSV', 'Omit it, or omit --format jsonl');
  }
  // A variable that was set for the sheets of a user would garble the UTF-8 of an export.
  if (!isCsv && flags.charset !== undefined && flags.charset === process.env[CHARSET_VARIABLE]) {
    throw invalid('charset', `${CHARSET_VARIABLE} applies only to CSV`, 'Unset the variable');
  }
  const hasFields = flags['key-column'] !== undefined || flags['value-column'] !== undefined;
  if (!isCsv && !hasFields) return undefined;
  if (!isCsv) return { keyFields: flags['key-column'] ?? ['key'], valueField: flags['value-column'] };
  return {
    keyColumns: flags['key-column'],
    valueColumn: flags['value-column'],
    columns: flags.columns?.split(','),
    types: flags['column-type']?.map(parseColumnType),
    decimal: flags.decimal,
    dateOrder: flags['date-order'],
    timeZone: flags['time-zone'],
    isEmptyNull: flags['empty-as-null'],
    omitsEmpty: flags['omit-empty'],
    delimiter: flags.delimiter === undefined ? undefined : parseDelimiter(flags.delimiter),
    hasQuotes: flags.quotes,
    headerLine: flags['header-line'],
  };
}

/** An empty file has no format, so the checksum of an export can find that it has lost its rows under any name. */
function formatOfName({ name, bytes }: Source): CsvFlags['format'] {
  if (JSON_NAME.test(name)) return 'jsonl';
  return CSV_NAME.test(name) && bytes !== 0 ? 'csv' : undefined;
}

function formatOfHead(flags: CsvFlags, head: Buffer): CsvFlags['format'] {
  // With --columns or --delimiter, a line that begins with a brace may well be a record of cells.
  if ((flags.columns ?? flags.delimiter) !== undefined) return 'csv';
  return needsHead(flags) && !beginsWithObject(head) ? 'csv' : 'jsonl';
}

/**
 * True if the source begins like JSON Lines, or like a JSON array of objects, for which the reader of JSON Lines has
 * advice.
 */
function beginsWithObject(head: Buffer): boolean {
  return /^\s*(\[\s*)?\{\s*"/.test(previewOf(head.subarray(0, 1024)));
}

function parseColumnType(text: string): readonly [string, ColumnType] {
  const at = text.lastIndexOf('=');
  const type = COLUMN_TYPES.find((one) => one === text.slice(at + 1));
  if (at > 0 && type !== undefined) return [text.slice(0, at), type];
  throw invalid(
    'column-type',
    `"${text}" is not NAME=TYPE`,
    `Write it like price=number. The types are ${COLUMN_TYPES.join(', ')}`,
  );
}

function parseDelimiter(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t';
  if (text.length === 1 && text < '\x80' && !'"\r\n\0'.includes(text)) return text;
  throw invalid(
    'delimiter',
    `"${text}" cannot separate cells`,
    'Give one ASCII character other than a quote, or the word tab',
  );
}

function invalid(flag: string, reason: string, hint: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use --${flag}: ${reason}`, { hint });
}
