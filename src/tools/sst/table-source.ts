/**
 * Keeps the tables of `nokv sst build` from losing the version of their rows. A table has no version line, and an
 * ingest takes rows without a definition for version 1.
 */

import { NokvError } from '../../base/errors.js';
import { isSameState, shownVersion } from '../../library/indexes/tools/copied-version.js';
import { formatPath } from '../decoded-rows/collections.js';
import { SourceDefinitions } from '../import/source-definitions.js';
import type { LineReader } from '../json-lines/line-reader.js';
import { type ParsedLine, parseLine } from '../json-lines/parse-line.js';

export class TableSource {
  readonly #name: string;
  readonly #definitions: SourceDefinitions;

  constructor(name: string) {
    this.#name = name;
    this.#definitions = new SourceDefinitions(name);
  }

  /** Replaces `parseLine`. Call it once for each line, in order. @throws as `SourceDefinitions.add` */
  readonly parse = (reader: LineReader): ParsedLine => {
    const row = parseLine(reader);
    this.#definitions.add(row, reader);
    return row;
  };

  /** Call it after the last line. @throws NokvError NOKV_INVALID if rows of a version above 1 lack their definition */
  finish(): void {
    const source = this.#name;
    for (const { path, version = {} } of this.#definitions.lacking) {
      if (isSameState(version, {})) continue;
      const collection = formatPath(path);
      const problem = `${source} has rows of ${shownVersion(version)}, but lacks the definition of ${collection}`;
      throw new NokvError('NOKV_INVALID', `Cannot build tables: ${problem}`, {
        hint: 'Only the definition states the version in a table. Export the whole collection, or use "nokv import"',
        details: { source, collection },
      });
    }
  }
}
