/**
 * Streams the records of a CSV file in UTF-8 through csv-parse, and numbers their lines. The parser returns the cells
 * as Latin-1, which has one character for each byte, so that `textOfCells` can find invalid bytes.
 */

import { isUtf8 } from 'node:buffer';
import { finished } from 'node:stream/promises';
import { type Options, Parser } from 'csv-parse';
import { NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import { CHARSET_ADVICE } from '../../env/input-text.js';
import { QUOTES_ADVICE } from '../json-lines/import-format.js';

/**
 * The JSON line of such a record stays below LINE_BYTES_MAX, even if every byte needs an escape and occurs in both key
 * and value.
 */
const RECORD_BYTES_MAX = 16 * MIB;
/** The parser gets this many bytes at a time, which bounds the number of records in memory. */
const SLICE_BYTES = 64 * KIB;
/** The parser holds back a few bytes, to see whether a quote or a line end continues. */
const LOOKAHEAD_BYTES = 8;
const NOT_ASCII = /[\x80-\xff]/;
const LINE_BREAK = /[\r\n]/;

export const NOT_UTF8 = `it is not valid UTF-8; ${CHARSET_ADVICE}`;

export interface CsvRecord {
  readonly cells: readonly string[];
  /** The number of the first line, counted from 1. */
  readonly line: number;
  /** The number of lines, which is above 1 if a quoted cell has line breaks. */
  readonly lines: number;
  /** True if a cell begins with a quote but is not quoted as a whole. */
  readonly hasBrokenQuotes: boolean;
}

export interface Dialect {
  readonly delimiter: string;
  /** True if a space after a delimiter belongs to the delimiter, as in files that are typed in an editor. */
  readonly isSpaced: boolean;
  /** See `CsvOptions`. */
  readonly hasQuotes: boolean | undefined;
}

/**
 * Quotes are relaxed so that an unquoted cell may contain one, as in 5" disk. `hasBrokenQuotes` finds the other cases
 * that this admits.
 */
export function parserOptions({ delimiter, isSpaced, hasQuotes }: Dialect): Options {
  return {
    delimiter: isSpaced ? [`${delimiter} `, delimiter] : delimiter,
    encoding: 'latin1',
    quote: hasQuotes === false ? null : '"',
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    relax_quotes: true,
  };
}

/**
 * Yields the records in non-empty batches. An empty line is a record with one empty cell. `firstLine` is the line at
 * which `chunks` begin. `columnCount` defaults to the number of cells of the first record.
 * @throws NokvError NOKV_INVALID for an unclosed quote, a quote that may hide rows, or a record that is too long, after
 * the records that precede it
 */
export async function* readRecords(
  chunks: AsyncIterable<Uint8Array>,
  dialect: Dialect,
  firstLine: number,
  name: string,
  columnCount: number | undefined,
): AsyncGenerator<readonly CsvRecord[], void, void> {
  const records: CsvRecord[] = [];
  let line = firstLine;
  let width = columnCount;
  // The records are collected here, because a stream discards those that it has buffered when it fails.
  const onRecord = (parsed: unknown): null => {
    const { record, raw } = parsed as { record: string[]; raw: string };
    const isQuoted = dialect.hasQuotes !== false && raw.includes('"');
    const lines = 1 + (isQuoted ? lineBreaksIn(record) : 0);
    width ??= record.length;
    if (lines > 1 && mayHideRows(record, width, dialect)) throw new HiddenRows(line + lines - 1);
    records.push({
      cells: record,
      line,
      lines,
      hasBrokenQuotes: isQuoted && hasBrokenQuotes(record, raw),
    });
    line += lines;
    return null;
  };
  const parser = new Parser({ ...parserOptions(dialect), raw: true, on_record: onRecord });
  const ended = finished(parser.resume()).then(
    () => undefined,
    (error: unknown) => error,
  );
  let openBytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
      const slice = chunk.subarray(at, at + SLICE_BYTES);
      const error = await new Promise((resolve) => parser.write(slice, resolve));
      openBytes = records.length > 0 ? 0 : openBytes + slice.length;
      if (records.length > 0) yield records.splice(0);
      if (error instanceof Error) throw errorOf(name, line, error);
      if (openBytes > RECORD_BYTES_MAX + LOOKAHEAD_BYTES) {
        throw unparsable(name, line, `its record exceeds ${RECORD_BYTES_MAX / MIB} MiB, or a quote is not closed`);
      }
    }
  }
  parser.end();
  const error = await ended;
  if (records.length > 0) yield records;
  if (error instanceof Error) throw errorOf(name, line, error);
}

/** Returns the text of the cells of a record, or undefined if they are not UTF-8. */
export function textOfCells(cells: readonly string[]): readonly string[] | undefined {
  if (!cells.some((cell) => NOT_ASCII.test(cell))) return cells;
  const bytes = cells.map((cell) => Buffer.from(cell, 'latin1'));
  return bytes.every((cell) => isUtf8(cell)) ? bytes.map((cell) => cell.toString()) : undefined;
}

/**
 * Spreadsheets quote the cells of tab-separated files, but database clients do not. In their files, a cell that begins
 * with a quote would swallow all rows up to the next quote, and with them their tabs, unless there is only one column.
 * A quote that opens in the last column and closes in the first one swallows no tab, but leaves too many cells.
 */
function mayHideRows(cells: readonly string[], width: number, { delimiter, hasQuotes }: Dialect): boolean {
  if (delimiter !== '\t' || hasQuotes !== undefined) return false;
  return (
    cells.length === 1 || cells.length !== width || cells.some((cell) => cell.includes('\t') && LINE_BREAK.test(cell))
  );
}

/** Stops the parser at a record for which `mayHideRows` is true. */
class HiddenRows extends Error {
  readonly lastLine: number;

  constructor(lastLine: number) {
    super('a quote may hide rows');
    this.lastLine = lastLine;
  }
}

/** The parser's own line count cannot be used, because it counts a quoted CRLF twice. */
function lineBreaksIn(cells: readonly string[]): number {
  let count = 0;
  for (const cell of cells) {
    const lineBreak = /\r\n?|\n/g;
    while (lineBreak.test(cell)) count++;
  }
  return count;
}

/** A cell that begins with a quote is correct only if the file has it with doubled quotes. */
function hasBrokenQuotes(cells: readonly string[], raw: string): boolean {
  return cells.some((cell) => /^ *"/.test(cell) && !raw.includes(`"${cell.replaceAll('"', '""')}"`));
}

function errorOf(source: string, line: number, error: Error): NokvError {
  if (error instanceof HiddenRows) {
    const reason = `a quote joins it with the lines up to ${error.lastLine}, which may be rows of their own`;
    return new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${reason}`, {
      hint: `Give --quotes if the cell has line breaks; ${QUOTES_ADVICE}`,
      details: { source, line },
    });
  }
  const isOpen = 'code' in error && error.code === 'CSV_QUOTE_NOT_CLOSED';
  return unparsable(source, line, isOpen ? `a quote is not closed; ${QUOTES_ADVICE}` : error.message);
}

function unparsable(source: string, line: number, reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${reason}`, {
    hint: 'Correct the line and run the import again, which continues there. Within a quoted cell, write a quote as two',
    details: { source, line },
  });
}
