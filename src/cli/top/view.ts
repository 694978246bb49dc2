/** What `nokv top` needs of the thing that it watches, and the two forms of its main figures: a line, and graphs. */
import { type Column, type Row, tableLines } from '../format/table.js';

export interface Figure<Sample> {
  /** One word: the head of a column. */
  readonly name: string;
  /** null: not known. */
  readonly value: (sample: Sample) => number | null;
  readonly format: (value: number) => string;
}

/** A sample is what --json prints. */
export interface View<Sample> {
  readonly figures: readonly Figure<Sample>[];
  /** undefined: rates need one more reading. @throws (rejects) NokvError when nobody answers */
  sample(): Promise<Sample | undefined>;
  /** What the screen shows below the graphs, the most important first. */
  details(sample: Sample): Promise<string[]>;
}

const CELL_WIDTH = 9;
const BARS = '▁▂▃▄▅▆▇█';

function cell<Sample>({ value, format }: Figure<Sample>, sample: Sample | undefined): string {
  const number = sample === undefined ? null : value(sample);
  // One word, so that awk and cut find the columns.
  return (number === null ? '-' : format(number).replaceAll(' ', '')).padStart(CELL_WIDTH);
}

/** The names above the lines of `figureLine`. */
export function headLine<Sample>({ figures }: View<Sample>): string {
  return `TIME     ${figures.map(({ name }) => name.padStart(CELL_WIDTH)).join(' ')}  STATE`;
}

/** All figures side by side; dashes without a sample. */
export function figureLine<Sample>({ figures }: View<Sample>, sample: Sample | undefined): string {
  return figures.map((figure) => cell(figure, sample)).join(' ');
}

/** One line for each figure: its last value, and its history on a scale from 0 to the highest value shown. */
export function graphLines<Sample>(
  { figures }: View<Sample>,
  history: readonly (Sample | undefined)[],
  width: number,
): string[] {
  return figures.map((figure) => {
    const label = `${figure.name.padEnd(CELL_WIDTH)} ${cell(figure, history.at(-1))}  `;
    const values = history
      .slice(-Math.max(1, width - label.length))
      .map((sample) => (sample === undefined ? null : figure.value(sample)));
    const highest = Math.max(...values.map((value) => value ?? 0)) || 1;
    const bars = values.map((value) =>
      value === null ? ' ' : BARS.charAt(Math.round((value / highest) * (BARS.length - 1))),
    );
    return label + bars.join('');
  });
}

/** An empty line and a table; nothing without rows. */
export async function section(columns: readonly Column[], rows: readonly Row[]): Promise<string[]> {
  if (rows.length === 0) return [];
  const lines = [''];
  for await (const line of tableLines(columns, rows)) lines.push(line);
  return lines;
}

/** Columns of numbers. */
export function numberColumns(...names: string[]): Column[] {
  return names.map((name) => ({ name, align: 'right' }));
}
