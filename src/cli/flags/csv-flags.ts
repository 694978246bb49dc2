/** The flags with which `nokv import` reads CSV or plain JSON objects, and the choice between CSV and JSON Lines. */

import { option, string } from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { textChunks } from '../../base/text/text.js';
import {
  COLUMN_TYPES,
  type ColumnType,
  CSV_NAME,
  type CsvOptions,
  type ObjectFields,
} from '../../transfer/import-format.js';
import type { Source } from '../io/source.js';
import { inGroup, toggle } from './flag-builders.js';

/** The number of leading bytes that tell JSON objects from CSV. */
export const FORMAT_HEAD_BYTES = 16;
const GROUP = 'CSV';
/**
 * Matches a row of JSON Lines anywhere in a text. A quoted cell of CSV cannot match, because its quotes are doubled.
 */
const ROW_LINE = /^\{ *"(key|value)(_base64)?" *:/m;

const JSON_HINT =
  'Omit the CSV flags. JSON has its own types, and a merge keeps the fields that a line omits. If the file is CSV, give --format csv';

/** These flags apply to the columns of CSV, and to the fields of JSON objects. */
const fieldFlags = inGroup(GROUP, {
  'key-column': string({
    description:
      'column or JSON field that holds the keys; repeat it for a tuple, with --key-encoding ordered (default key)',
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
});

const csvOnlyFlags = inGroup(GROUP, {
  'column-type': string({
    description: `type of a column, one of ${COLUMN_TYPES.join(', ')}; repeatable (default: all are text)`,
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
  charset: string({
    description:
      'charset of a file without a byte order mark, such as shift_jis (default: UTF-8, UTF-16 or Windows-1252)',
    env: 'NOKV_CSV_CHARSET',
    helpValue: 'NAME',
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
      'format of the file (default: csv with a CSV flag or a name that ends in .csv or .tsv, unless it begins with a JSON object; ' +
      'otherwise jsonl)',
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
  return (flags['key-column'] ?? flags['value-column'] ?? csvOnlyFlagIn(flags)) !== undefined;
}

function csvOnlyFlagIn(flags: CsvFlags): keyof typeof csvOnlyFlags | undefined {
  return (Object.keys(csvOnlyFlags) as (keyof typeof csvOnlyFlags)[]).find(
    (name) => flags[name] !== undefined && flags[name] !== false,
  );
}

/**
 * Returns the options of the CSV reader, or the fields to take from JSON objects, or undefined if the source has the
 * JSON Lines of an export. `head` is the start of the source. @throws (rejects) NokvError NOKV_INVALID
 */
export async function importFormatOf(
  flags: CsvFlags,
  source: Source,
  head: Buffer,
): Promise<CsvOptions | ObjectFields | undefined> {
  const given = csvOnlyFlagIn(flags);
  if (flags.format === 'jsonl' && given !== undefined) {
    throw invalid(given, 'it applies only to CSV', 'Omit it, or omit --format jsonl');
  }
  // With --columns or --delimiter, a line that begins with a brace may well be a record of cells.
  if (
    given !== undefined &&
    (flags.format ?? flags.columns ?? flags.delimiter) === undefined &&
    beginsWithObject(head)
  ) {
    throw invalid(given, 'it applies only to CSV, and the file has lines of JSON', JSON_HINT);
  }
  const hasFields = flags['key-column'] !== undefined || flags['value-column'] !== undefined;
  const isCsv =
    flags.format === undefined
      ? given !== undefined || (hasFields ? !beginsWithObject(head) : await isNamedCsv(source))
      : flags.format === 'csv';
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
    charset: flags.charset,
  };
}

/**
 * True if the source is a regular file with the name of a CSV file. `nokv export --out rows.csv` writes JSON Lines
 * despite the name, so a file that has such lines is not CSV. Nor is an empty file, because the checksum of an export
 * must still find that it has lost its rows.
 */
async function isNamedCsv({ name, reread }: Source): Promise<boolean> {
  if (!CSV_NAME.test(name) || reread === undefined) return false;
  try {
    for await (const chunk of textChunks(reread(), name)) {
      const text = Buffer.from(chunk).toString();
      return !/^\s*\{/.test(text) && !ROW_LINE.test(text);
    }
    return false;
  } catch {
    // The CSV reader reports what is wrong with the file.
    return true;
  }
}

/**
 * True if the source begins like JSON Lines, or like a JSON array of objects, for which the reader of JSON Lines has
 * advice.
 */
function beginsWithObject(head: Buffer): boolean {
  // The zero bytes of UTF-16 and all byte order marks are removed.
  const text = head.toString('latin1', 0, 1024);
  return /^\s*(\[\s*)?\{\s*"/.test(text.replaceAll(/^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)|\0/g, ''));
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
