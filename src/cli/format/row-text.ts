/** Formats the value of a row for a listing. */

import type { ShownRow } from '../../tools/decoded-rows/app-view.js';
import { formatPieces, type TextFormat } from './key-format.js';

/** A listing of Redis keys mixes strings, which have the chosen format, with collections, which are JSON. */
export function valueFormatOf(row: ShownRow, chosen: TextFormat): TextFormat {
  return row.isValueJson === true ? 'json' : chosen;
}

/** Yields the value, after a column with the type if the row is a Redis key. */
export function* valuePieces(row: ShownRow, format: TextFormat, isTerminal: boolean): Generator<string, void, void> {
  if (row.type !== undefined) yield `${row.type}\t`;
  yield* formatPieces(row.value, valueFormatOf(row, format), isTerminal);
}
