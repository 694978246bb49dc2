/**
 * Converts a CSV file to JSON Lines as a stream, so that the import has one way to batch, resume and report bad lines.
 * See docs/guides/import-export.md.
 *
 * Line n of the result belongs to line n of the file: the header, blank lines and the further lines of a record become
 * empty lines. A record that is not a row becomes "!" and its problem as a JSON string. A resumed import compares the
 * checksum of the converted lines, and so also notices options that would give other rows.
 */

import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { utf8Chunks } from '../../env/input-text.js';
import { type CsvOptions, QUOTES_ADVICE } from '../json-lines/import-format.js';
import type { LineReader } from '../json-lines/line-reader.js';
import { type ParsedLine, parseLine } from '../json-lines/parse-line.js';
import type { JsonParts } from '../json-lines/row-line.js';
import { BadRecord, Columns, type CsvParts } from './columns.js';
import { readAhead, resumed } from './file-head.js';
import { findLayout, HEAD_BYTES, UTF8_BOM } from './layout.js';
import { type CsvRecord, NOT_UTF8, readRecords, textOfCells } from './records.js';

const PROBLEM_MARK = '!';
/** Old Windows programs end a text file with Ctrl-Z. */
const END_OF_FILE = '\x1a';

export interface CsvInput {
  /** The name of the source, for errors. */
  readonly name: string;
  /** The caller ends the iterator. */
  readonly chunks: AsyncIterator<Uint8Array>;
  /** Called with the columns, once they are checked. */
  readonly onColumns?: (columns: Columns) => void;
}

/**
 * Reads and checks the header, and returns the converted lines. `parts` tells whether keys and values are imported as
 * JSON.
 * @throws (rejects) NokvError NOKV_INVALID if the file is not CSV, or its header does not fit the options
 */
export async function openCsvLines(
  { name, chunks, onColumns }: CsvInput,
  options: CsvOptions,
  parts: CsvParts,
): Promise<AsyncIterable<Uint8Array>> {
  const bytes = utf8Chunks({ [Symbol.asyncIterator]: () => chunks }, name);
  const head = await readAhead(bytes, HEAD_BYTES + UTF8_BOM.length);
  const layout = findLayout(head, options, name);
  if (layout === undefined) return resumed(new Uint8Array(0), bytes);
  const { delimiter, start, line } = layout;
  const batches = readRecords(resumed(head.subarray(start), bytes), layout, line, name, options.columns?.length);
  const first = [...((await batches.next()).value ?? [])];
  let [names, where, skipped] = [options.columns, '--columns', line - 1];
  if (names === undefined) {
    // The layout has found this record, so it exists.
    const header = first.shift() as CsvRecord;
    where = `the header in line ${line} of ${name}`;
    const cells = cellsOf(header);
    if (typeof cells === 'string') {
      throw new NokvError('NOKV_INVALID', `Cannot use ${where}: ${cells}`, {
        hint: 'Correct the header',
      });
    }
    names = cells;
    skipped += header.lines;
  }
  const columns = new Columns(names, { ...options, delimiter }, parts, where);
  onColumns?.(columns);
  return linesOf(skipped, first, batches, (record) => lineOf(record, columns));
}

/** Parses a line that `openCsvLines` has produced. */
export function parseCsvLine(reader: LineReader, parts: JsonParts): ParsedLine {
  const { bytes, start, end } = reader;
  if (bytes[start] !== PROBLEM_MARK.charCodeAt(0)) return parseLine(reader, parts);
  return { problem: JSON.parse(bytes.toString('utf8', start + 1, end)) as string };
}

async function* linesOf(
  skipped: number,
  first: readonly CsvRecord[],
  rest: AsyncIterator<readonly CsvRecord[], void>,
  convert: (record: CsvRecord) => string,
): AsyncGenerator<Uint8Array, void, void> {
  let text = '\n'.repeat(skipped);
  for (let records: readonly CsvRecord[] | void = first; records !== undefined; records = (await rest.next()).value) {
    for (const record of records) {
      text += convert(record) + '\n'.repeat(record.lines);
      // Every line repeats the names of the columns, so a batch of short records may become long.
      if (text.length < MIB) continue;
      yield Buffer.from(text);
      text = '';
    }
    yield Buffer.from(text);
    text = '';
  }
}

function lineOf(record: CsvRecord, columns: Columns): string {
  const cells = cellsOf(record);
  try {
    if (typeof cells === 'string') throw new BadRecord(cells);
    return cells.every((cell) => cell.trim() === '' || cell === END_OF_FILE) ? '' : columns.lineOf(cells);
  } catch (error) {
    if (!(error instanceof BadRecord)) throw error;
    const extent = record.lines === 1 ? '' : ` (the record ends in line ${record.line + record.lines - 1})`;
    return PROBLEM_MARK + JSON.stringify(error.message + extent);
  }
}

/** Returns the text of the cells, or a clause that says what is wrong with them. */
function cellsOf({ cells, hasBrokenQuotes }: CsvRecord): readonly string[] | string {
  if (hasBrokenQuotes) {
    return `a quoted cell has text outside its quotes, or a quote that is not doubled; ${QUOTES_ADVICE}`;
  }
  return textOfCells(cells) ?? NOT_UTF8;
}
