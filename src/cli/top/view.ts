/**
 * The interface between `nokv top` and what it watches, and the two renderings of the main metrics: a line of text, and
 * graphs.
 */

import { type Column, type Row, tableLines } from '../format/table.js';

export interface Metric<Sample> {
  /** The column header. It must be one word. */
  readonly name: string;
  /** Returns null if the value is unknown. */
  readonly value: (sample: Sample) => number | null;
  readonly format: (value: number) => string;
}

/** A source of samples. --json prints each sample as it is. */
export interface View<Sample> {
  readonly metrics: readonly Metric<Sample>[];
  /**
   * Resolves to undefined if the rates need another reading. @throws (rejects) NokvError if the target does not answer
   */
  sample(): Promise<Sample | undefined>;
  /** Returns the lines that the screen shows below the graphs, the most important first. */
  details(sample: Sample): Promise<string[]>;
}

const CELL_WIDTH = 9;
const BARS = '▁▂▃▄▅▆▇█';

function cell<Sample>({ value, format }: Metric<Sample>, sample: Sample | undefined): string {
  const number = sample === undefined ? null : value(sample);
  // A cell has no spaces, so that awk and cut can find the columns.
  return (number === null ? '-' : format(number).replaceAll(' ', '')).padStart(CELL_WIDTH);
}

/** Returns the header for the lines of `metricLine`. */
export function headLine<Sample>({ metrics }: View<Sample>): string {
  return `TIME     ${metrics.map(({ name }) => name.padStart(CELL_WIDTH)).join(' ')}  STATE`;
}

/** Returns all metrics on one line, or dashes if there is no sample. */
export function metricLine<Sample>({ metrics }: View<Sample>, sample: Sample | undefined): string {
  return metrics.map((metric) => cell(metric, sample)).join(' ');
}

/** Returns one line per metric: its latest value, and its history scaled from 0 to the highest value shown. */
export function graphLines<Sample>(
  { metrics }: View<Sample>,
  history: readonly (Sample | undefined)[],
  width: number,
): string[] {
  return metrics.map((metric) => {
    const label = `${metric.name.padEnd(CELL_WIDTH)} ${cell(metric, history.at(-1))}  `;
    const values = history
      .slice(-Math.max(1, width - label.length))
      .map((sample) => (sample === undefined ? null : metric.value(sample)));
    const highest = Math.max(...values.map((value) => value ?? 0)) || 1;
    const bars = values.map((value) =>
      value === null ? ' ' : BARS.charAt(Math.round((value / highest) * (BARS.length - 1))),
    );
    return label + bars.join('');
  });
}

/** Returns a table preceded by an empty line, or nothing if there are no rows. */
export async function section(columns: readonly Column[], rows: readonly Row[]): Promise<string[]> {
  if (rows.length === 0) return [];
  const lines = [''];
  for await (const line of tableLines(columns, rows)) lines.push(line);
  return lines;
}
