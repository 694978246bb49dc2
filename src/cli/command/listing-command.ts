/** The base class of the commands that print one row per line: `scan` and `index get`. */

import type { Command } from '@oclif/core/command';
import { formatTime } from '../../base/text/time-text.js';
import type { ShownPages, ShownRow } from '../../tools/decoded-rows/app-view.js';
import type { RowFilter } from '../../tools/filter/row-filter.js';
import type { RowSearch } from '../../tools/filter/row-search.js';
import { checkJsonBytes } from '../format/json-limit.js';
import { formatKey, type TextFormat } from '../format/key-format.js';
import { jsonRowPieces } from '../format/row-json.js';
import { valuePieces } from '../format/row-text.js';
import { BaseCommand } from './base-command.js';

const JSON_HINT = 'Omit --json, or give --keys-only';

interface Layout {
  readonly key: TextFormat;
  readonly value: TextFormat;
  readonly isKeyOnly: boolean;
  /** Returns the line of a decoded row for --json. Without it, keys and values are printed as bytes. */
  readonly decodedJson: ((row: ShownRow, isKeyOnly: boolean) => string) | undefined;
}

export abstract class ListingCommand<T extends typeof Command> extends BaseCommand<T> {
  /** The number of rows that the search of `searchWith` has read. */
  protected rowsSearched = 0;

  /** Returns a search that shows its matches as it finds them, and that Ctrl-C stops. */
  protected searchWith(matches: RowFilter | undefined): RowSearch | undefined {
    const onPage = async (rows: number): Promise<void> => {
      this.rowsSearched += rows;
      // Once the reader has closed the pipe, any error ends the command with status 0.
      if (!(await this.output.flush())) throw new Error('standard output is closed');
      await this.checkInterrupt();
    };
    return matches && { matches, onPage };
  }

  /** Returns the number of printed rows, or undefined if the reader has closed the pipe. */
  protected async printRows(pages: ShownPages, layout: Layout): Promise<number | undefined> {
    const { signal } = this;
    let rows = 0;
    for await (const page of pages) {
      for (const row of page) {
        signal.throwIfAborted();
        if (!(await this.#print(row, layout))) return undefined;
        rows++;
      }
    }
    return rows;
  }

  #print(row: ShownRow, layout: Layout): Promise<boolean> {
    const { isKeyOnly, decodedJson } = layout;
    if (!this.jsonEnabled()) return this.output.linePieces(textPieces(row, layout));
    if (!isKeyOnly) checkJsonBytes(row.value.length, JSON_HINT);
    return this.jsonPieces(decodedJson === undefined ? jsonRowPieces(row, isKeyOnly) : [decodedJson(row, isKeyOnly)]);
  }
}

function* textPieces(row: ShownRow, layout: Layout): Generator<string, void, void> {
  const isTerminal = process.stdout.isTTY;
  yield formatKey(row.key, layout.key, isTerminal);
  if (layout.isKeyOnly) return;
  yield '\t';
  yield* valuePieces(row, layout.value, isTerminal);
  if (row.expiresAt > 0) yield `\texpires ${formatTime(row.expiresAt)}`;
}
