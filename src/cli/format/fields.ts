/** Lists of labelled values, with the values aligned in one column. */

import { fold, LINE_WIDTH } from './fold.js';

/** A field whose text is undefined is left out. */
export type Field = readonly [label: string, text: string | undefined];

/** The width of a label, including the space after it. */
export const LABEL_WIDTH = 12;

/** Returns the lines of the fields. A long text wraps within its column. */
export function fieldLines(fields: readonly Field[]): string[] {
  return fields.flatMap(([label, text]) =>
    text === undefined ? [] : fold(`${label.padEnd(LABEL_WIDTH - 1)} ${text}`, LINE_WIDTH, LABEL_WIDTH),
  );
}
