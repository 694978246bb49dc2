/**
 * Finds the delimiter of a CSV file and the line at which its table begins. The header is the first line that has the
 * key columns under one of the usual delimiters. Lines above it may be the title of a spreadsheet, but no rule can tell
 * a title from rows, so they are skipped only if the user names the header's line. The refusal proposes that line. A
 * title may itself contain the name of the key column, so a later line replaces the first one if the table below agrees
 * with it.
 */

import { parse } from 'csv-parse/sync';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { type CsvOptions, DEFAULT_KEY_COLUMN } from '../json-lines/import-format.js';
import { isSameName, listedNames, mustHaveKeyFields } from './column-names.js';
import { withIndexNames } from './columns.js';
import { type Dialect, NOT_UTF8, parserOptions, textOfCells } from './records.js';

/** The header must begin within this many bytes, and within HEADER_LINES_MAX lines that are not blank. */
export const HEAD_BYTES = MIB;
export const UTF8_BOM = Buffer.from('efbbbf', 'hex');
const HEADER_LINES_MAX = 20;
const DELIMITERS = [',', ';', '\t', '|'];
/** Where several delimiters fit a header, the first one counts. */
const TSV_DELIMITERS = ['\t', ',', ';', '|'];
/** Excel's way to name the delimiter. A spreadsheet that saves the file again may quote and pad that line. */
const SEPARATOR_LINE = /^"?sep=([^"\r\n])"?[,;\t]*(?:\r\n?|\n|$)/i;
const BLANK_LINE = /^[\s,;|]*$/;
/** Also matches empty cells in quotes. A separator must follow each, because four quotes are a cell with one quote. */
const BLANK_QUOTED_LINE = /^[\s,;|]*(?:"[ \t]*"(?:[\s,;|]+|$))*$/;

export interface CsvLayout extends Dialect {
  /** The offset and the number of the header line, or of the first row if the file has no header. */
  readonly start: number;
  readonly line: number;
}

/** One line, as it reads with one delimiter. */
interface Reading extends CsvLayout {
  readonly cells: readonly string[];
}

/**
 * `head` is the start of the file. Returns undefined if it is blank.
 * @throws NokvError NOKV_INVALID if it has no header, two lines that could be the header, or text above the header
 */
export function findLayout(head: Buffer, options: CsvOptions, name: string): CsvLayout | undefined {
  const { columns, hasQuotes, headerLine } = options;
  const bomBytes = UTF8_BOM.equals(head.subarray(0, UTF8_BOM.length)) ? UTF8_BOM.length : 0;
  const text = head.toString('latin1', bomBytes, HEAD_BYTES);
  const [separatorLine, separator] = SEPARATOR_LINE.exec(text) ?? [];
  const given = options.delimiter ?? separator;
  const usual = /\.tsv$/i.test(name) ? TSV_DELIMITERS : DELIMITERS;
  const blank = hasQuotes === false ? BLANK_LINE : BLANK_QUOTED_LINE;
  const seen: Reading[] = [];
  const headers: Reading[] = [];
  let [line, count] = [0, 0];
  for (const { 0: content, index } of text.matchAll(/[^\r\n]*(?:\r\n?|\n|$)/g)) {
    if ((++line === 1 && separatorLine !== undefined) || blank.test(content)) continue;
    if (line !== (headerLine ?? line)) continue;
    if (++count > HEADER_LINES_MAX) break;
    // The limit of the head may have cut the last line within a character.
    if (headers.length === 0 && index + content.length < HEAD_BYTES - bomBytes) mustBeUtf8(content, line, name);
    const start = bomBytes + index;
    const readings = (given === undefined ? usual : [given]).map((delimiter): Reading => {
      const [, ...later] = content.split(delimiter);
      const isSpaced = columns === undefined && later.length > 0 && later.every((name) => name.startsWith(' '));
      const dialect = { delimiter, isSpaced, hasQuotes };
      const cells = firstRecord(head.subarray(start, HEAD_BYTES), dialect);
      return { ...dialect, start, line, cells };
    });
    if (columns !== undefined) return firstRow(readings, columns.length, name);
    const header = widest(readings.filter((reading) => isHeader(reading, seen, options)));
    seen.push(...readings);
    // The lines after an open quote are the text of a cell.
    if (headers.length > 0 && hasQuotes !== false && content.split('"').length % 2 === 0) break;
    if (header !== undefined) headers.push(header);
  }
  if (headers.length > 0) {
    const header = headers.reduce((first, later) => (isTitle(first, later, seen) ? later : first));
    const row = readingBelow(header, seen);
    if (row !== undefined && namesKeyColumns(row, options)) throw twoHeaders(header.line, row.line, name);
    if (seen.some((above) => above.line < header.line)) throw textAboveHeader(header.line, name);
    return header;
  }
  if (seen.length === 0 && head.length < HEAD_BYTES && headerLine === undefined) return undefined;
  const found = widest(seen);
  const isJson = /^\s*\{/.test(text);
  // The columns "key" and "value" hold whole rows, which --key-column key imports.
  const hasWholeRows = ['key', 'value'].every((column) => found?.cells.some((cell) => isSameName(cell, column)));
  if (found !== undefined && !isJson && !hasWholeRows) {
    mustHaveKeyFields(found.cells, options, `line ${found.line} of ${name} as the header`);
  }
  const wanted = listedNames(options.keyColumns ?? [DEFAULT_KEY_COLUMN]);
  const has = found === undefined ? '' : `; line ${found.line} has ${listedNames(found.cells)}`;
  throw new NokvError('NOKV_INVALID', `Cannot import ${name}: no header has the key column ${wanted}${has}`, {
    hint: isJson
      ? 'The file is read as CSV. If it has lines of JSON, give --format jsonl'
      : 'Name the column of the keys with --key-column. If the file has no header, name all its columns with --columns',
    details: { source: name },
  });
}

/** In another charset, a header would seem to lack its key column. */
function mustBeUtf8(content: string, line: number, source: string): void {
  if (textOfCells([content]) !== undefined) return;
  throw new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${NOT_UTF8}`, {
    hint: 'Excel writes UTF-8 if you save the sheet as "CSV UTF-8"',
    details: { source, line },
  });
}

function textAboveHeader(line: number, source: string): NokvError {
  const message = `Cannot import ${source}: the header is in line ${line}, and the lines above it may be rows`;
  return new NokvError('NOKV_INVALID', message, {
    hint: `Give --header-line ${line} to leave out those lines, or move the header to the top of the file`,
    details: { source, line },
  });
}

/** The first line may be a title that is as wide as its table, or the second line may be a row. */
function twoHeaders(first: number, second: number, source: string): NokvError {
  const message = `Cannot import ${source}: both line ${first} and line ${second} name the key column`;
  return new NokvError('NOKV_INVALID', message, {
    hint: `Give --header-line ${first} if line ${second} is a row, or --header-line ${second} if line ${first} is a title`,
    details: { source, line: second },
  });
}

/**
 * Chooses the reading of the first row of a file without a header. A row such as a;1,5 has two cells under either
 * delimiter, and a wrong guess would store wrong rows without any error. @throws NokvError NOKV_INVALID for such a row
 */
function firstRow(readings: readonly Reading[], columns: number, name: string): Reading | undefined {
  const [first, second] = readings.filter(({ cells }) => cells.length === columns);
  if (first === undefined || second === undefined || columns === 1) return first ?? widest(readings);
  const [one, other] = [JSON.stringify(first.delimiter), JSON.stringify(second.delimiter)];
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot import ${name}: both ${one} and ${other} divide line ${first.line} into ${columns} cells`,
    { hint: 'Name the delimiter with --delimiter', details: { source: name, line: first.line } },
  );
}

/**
 * A title is narrower than its table. Without that rule, a row that happens to contain the name of the key column would
 * be the header.
 */
function isHeader(reading: Reading, earlier: readonly Reading[], options: CsvOptions): boolean {
  return (
    namesKeyColumns({ ...reading, cells: withIndexNames(reading.cells) }, options) &&
    earlier.every((title) => title.delimiter !== reading.delimiter || widthOf(title) < widthOf(reading))
  );
}

/**
 * True if `first` is a title above the header `later`: the row below `later` has its columns, and its line is no row of
 * `first`. A cell may hold a list such as a|id|b, so a row can look like a wider header under another delimiter.
 */
function isTitle(first: Reading, later: Reading, all: readonly Reading[]): boolean {
  if (readingBelow(later, all)?.cells.length !== later.cells.length) return false;
  const columns = extentOf(first);
  // Every line is a row of a single column, so that proves nothing.
  if (columns === 1) return extentOf(later) > 1;
  const row = all.find(({ line, delimiter }) => line === later.line && delimiter === first.delimiter);
  return row === undefined || row.cells.length < columns || extentOf(row) > columns;
}

function namesKeyColumns({ cells }: Reading, options: CsvOptions): boolean {
  const { keyColumns = [DEFAULT_KEY_COLUMN] } = options;
  return keyColumns.every((wanted) => cells.some((cell) => isSameName(cell, wanted)));
}

function readingBelow(above: Reading, all: readonly Reading[]): Reading | undefined {
  return all.find(({ line, delimiter }) => line > above.line && delimiter === above.delimiter);
}

/** Returns the number of cells up to the last filled one. */
function extentOf({ cells }: Reading): number {
  return cells.findLastIndex((cell) => cell.trim() !== '') + 1;
}

function widthOf({ cells }: Reading): number {
  return cells.filter((cell) => cell.trim() !== '').length;
}

/** Returns the first of the readings that have the most cells. */
function widest(readings: readonly Reading[]): Reading | undefined {
  return readings.toSorted((a, b) => b.cells.length - a.cells.length)[0];
}

function firstRecord(bytes: Buffer, dialect: Dialect): readonly string[] {
  try {
    const [cells = []] = parse(bytes, { ...parserOptions(dialect), to: 1 });
    return textOfCells(cells) ?? cells;
  } catch {
    // The line has an unclosed quote under this delimiter.
    return [];
  }
}
