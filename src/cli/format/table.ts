/**
 * Borderless tables. Text in the last column is wrapped to the line width. The table library takes more than linear
 * time, so a long table is streamed instead, with the column widths of its first rows and without wrapping.
 */

import { harmlessCell } from '../../base/text/harmless-text.js';
import { fold, LINE_WIDTH } from './fold.js';

/** The heading of a left-aligned column, or the result of `right`. */
export type Column = string | { readonly right: string };

export type Row = readonly (string | number)[];

export interface Table {
  readonly columns: readonly Column[];
  readonly rows: readonly Row[];
}

/** A table with more rows than this is streamed. */
export const TABLE_ROWS_MAX = 500;

const GAP = '  ';
/** The last column is not wrapped to fewer characters than this. */
const TEXT_WIDTH_MIN = 16;
const NO_BORDER = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: GAP,
};

/** Returns a right-aligned column, for numbers. */
export const right = (heading: string): Column => ({ right: heading });

/** Truncates `text` to `width` characters, ending in "..." if it was longer. */
export function shortened(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, width - 3)}...`;
}

/** Yields the lines of a table, header first and without newlines. `rows` is consumed lazily. */
export async function* tableLines(
  columns: readonly Column[],
  rows: Iterable<Row> | AsyncIterable<Row>,
): AsyncGenerator<string, void, void> {
  let first: Row[] | undefined = [];
  let widths: number[] = [];
  for await (const given of rows) {
    const row = given.map((cell) => (typeof cell === 'string' ? harmlessCell(cell) : cell));
    if (first === undefined) {
      yield paddedLine(columns, widths, row);
    } else if (first.push(row) > TABLE_ROWS_MAX) {
      widths = widthsOf(columns, first);
      yield paddedLine(columns, widths, headOf(columns));
      for (const early of first) yield paddedLine(columns, widths, early);
      first = undefined;
    }
  }
  if (first !== undefined) yield* laidOutLines(columns, first);
}

async function* laidOutLines(columns: readonly Column[], rows: readonly Row[]): AsyncGenerator<string, void, void> {
  const { default: Table } = await import('cli-table3');
  const table = new Table({
    head: [...headOf(columns)],
    chars: NO_BORDER,
    colAligns: columns.map((column) => (typeof column === 'string' ? 'left' : 'right')),
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
  });
  const left = lastColumnWidth(columns, rows);
  for (const row of rows) table.push(row.map((cell, i) => cellText(cell, i === columns.length - 1, left)));
  for (const line of table.toString().split('\n')) yield line.trimEnd();
}

/** Returns the width available to the last column, or undefined if that column is numeric or too narrow to wrap. */
function lastColumnWidth(columns: readonly Column[], rows: readonly Row[]): number | undefined {
  if (typeof columns.at(-1) === 'object') return undefined;
  const left = spareWidth(columns.slice(0, -1), rows);
  return left >= TEXT_WIDTH_MIN ? left : undefined;
}

function cellText(cell: string | number, isLast: boolean, left: number | undefined): string {
  return isLast && left !== undefined ? fold(String(cell), left).join('\n') : String(cell);
}

function headOf(columns: readonly Column[]): string[] {
  return columns.map((column) => (typeof column === 'string' ? column : column.right));
}

/** Returns the columns that a line of the table leaves for one more cell. */
export function spareWidth(columns: readonly Column[], rows: readonly Row[]): number {
  return widthsOf(columns, rows).reduce((left, width) => left - width - GAP.length, LINE_WIDTH);
}

function widthsOf(columns: readonly Column[], rows: readonly Row[]): number[] {
  return headOf(columns).map((heading, i) =>
    rows.reduce((width, row) => Math.max(width, String(row[i] ?? '').length), heading.length),
  );
}

function paddedLine(columns: readonly Column[], widths: readonly number[], row: Row): string {
  const cells = columns.map((column, i) => {
    const text = String(row[i] ?? '');
    const width = widths[i] ?? 0;
    return typeof column === 'string' ? text.padEnd(width) : text.padStart(width);
  });
  return cells.join(GAP).trimEnd();
}
