/**
 * Finds the defined collections of which a source has keys but no definition. The definition is the last key of a
 * collection, so such a source is either cut off or the export of a key range. Only a checksum or the last line of
 * `nokv export --json` proves that it is the latter.
 */

import { isCollectionKey } from '../../library/encoding/collection-prefix.js';
import { classifyKey } from '../../library/indexes/tools/tools.js';
import type { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { versionLineAt } from '../json-lines/version-line.js';

export class SourceDefinitions {
  /** True if the latest line is the last line of an export, and has the number of the rows before it. */
  isWhole = false;
  readonly #collections = new Map<string, { readonly path: readonly string[]; hasDefinition: boolean }>();
  /** The number of rows since the last line of the previous export, because a source may join several exports. */
  #rows = 0;

  /** The paths of the collections whose definitions have not occurred. */
  get lacking(): (readonly string[])[] {
    return [...this.#collections.values()].filter(({ hasDefinition }) => !hasDefinition).map(({ path }) => path);
  }

  /** Takes the current line of `reader`. Call it once for each line of the source, in order. */
  add(row: ParsedLine, reader: LineReader): void {
    if (typeof row !== 'object') {
      const text = reader.bytes.toString('utf8', reader.start, reader.end).trim();
      if (text === '' || versionLineAt(reader) !== undefined) return;
      this.isWhole = (JSON.parse(text) as { rows?: unknown }).rows === this.#rows;
      this.#rows = 0;
      return;
    }
    this.isWhole = false;
    this.#rows++;
    if ('problem' in row || typeof row.key === 'string' || !isCollectionKey(row.key)) return;
    const part = classifyKey(row.key);
    if (part === undefined) return;
    const { path, kind } = part;
    const found = this.#collections.getOrInsert(JSON.stringify(path), { path, hasDefinition: false });
    found.hasDefinition ||= kind === 'definition';
  }
}
