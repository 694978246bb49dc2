/** How `nokv import` makes rows of CSV records or plain JSON objects. The flags produce these options, and this folder applies them. */

export type ColumnType = 'text' | 'number' | 'boolean' | 'json';

export interface CsvOptions {
  /** Several columns make a tuple. Default: the column "key". */
  readonly keyColumns?: readonly string[] | undefined;
  /** Default: "value" if the file has the columns of a JSON Lines row. Otherwise the value is an object of all columns. */
  readonly valueColumn?: string | undefined;
  /** The names of the columns of a file without a header. */
  readonly columns?: readonly string[] | undefined;
  readonly types?: readonly (readonly [column: string, type: ColumnType])[] | undefined;
  readonly decimal?: 'point' | 'comma' | undefined;
  /** One ASCII character. Default: that of the file's sep= line or header. */
  readonly delimiter?: string | undefined;
  readonly charset?: string | undefined;
}

export interface ObjectFields {
  /** Several fields make a tuple. */
  readonly keyFields: readonly string[];
  /** Default: the whole object is the value. */
  readonly valueField?: string | undefined;
}
