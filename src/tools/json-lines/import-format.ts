/**
 * How `nokv import` makes rows of CSV records or plain JSON objects. The flags produce these options, and this folder
 * applies them.
 */

export const DEFAULT_KEY_COLUMN = 'key';
export const COLUMN_TYPES = ['text', 'number', 'boolean', 'date', 'json'] as const;
/** Workbooks are included, so that the CSV reader explains how to save them. */
export const CSV_NAME = /\.(csv|tsv|xlsx?|ods)$/i;
export const JSON_NAME = /\.(jsonl?|ndjson)$/i;
export const QUOTES_ADVICE = 'if quotes are ordinary characters in this file, give --no-quotes';

export type ColumnType = (typeof COLUMN_TYPES)[number];

export interface CsvOptions {
  /** Several columns make a tuple. Default: the column "key". */
  readonly keyColumns?: readonly string[] | undefined;
  /** The fields from which a defined collection takes its keys, if each record must have them as columns. */
  readonly requiredFields?: readonly string[] | undefined;
  /** If true, a single key column makes a tuple too. */
  readonly isTuple?: boolean | undefined;
  /**
   * Default: "value" if the file has the columns of a JSON Lines row. Otherwise the value is an object of all columns.
   */
  readonly valueColumn?: string | undefined;
  /** The names of the columns of a file without a header. */
  readonly columns?: readonly string[] | undefined;
  readonly types?: readonly (readonly [column: string, type: ColumnType])[] | undefined;
  readonly decimal?: 'point' | 'comma' | undefined;
  /** Whether the day or the month comes first in a date that ends with its year. Default: such a date is refused. */
  readonly dateOrder?: 'dmy' | 'mdy' | undefined;
  /** The zone of the cells that name none. Default: a day begins at midnight UTC, and a time of day is refused. */
  readonly timeZone?: string | undefined;
  /** If true, an empty text cell becomes null, like the empty cells of other types. */
  readonly isEmptyNull?: boolean | undefined;
  /** If true, a row has no field for an empty cell of any type. */
  readonly omitsEmpty?: boolean | undefined;
  /** One ASCII character. Default: that of the file's sep= line or header. */
  readonly delimiter?: string | undefined;
  /**
   * False if quotes are ordinary characters. Default: they enclose cells, but a tab-separated file is refused where a
   * quote may hide rows.
   */
  readonly hasQuotes?: boolean | undefined;
  /** The number of the header's line, counted from 1. Default: the first line that has the key columns. */
  readonly headerLine?: number | undefined;
}

export interface ObjectFields {
  /** Several fields make a tuple. */
  readonly keyFields: readonly string[];
  /** If true, a single key field makes a tuple too. */
  readonly isTuple?: boolean | undefined;
  /** If true, a key field such as `owner.id` is a path into nested objects. */
  readonly hasPaths?: boolean | undefined;
  /** Default: the whole object is the value. */
  readonly valueField?: string | undefined;
}

/** What is known in advance about the fields of a file whose whole records become the values. */
export interface FileFields {
  /** The names in the header of a CSV file. JSON objects have none. */
  readonly header: readonly string[];
  /** The fields that also hold the key, as the file spells them. */
  readonly keyFields: readonly string[];
}

/** The effects that an import refuses unless `--allow` names them. */
export const ALLOWANCES = ['repeated-keys', 'mismatches', 'new-rows', 'new-fields', 'blanks'] as const;

export type Allowance = (typeof ALLOWANCES)[number];
