/**
 * Finds the defined collections of which a source has keys but no definition. The definition is the last key of a
 * collection, so such a source is either cut off or the export of a key range. Only a checksum or the last line of
 * `nokv export --json` proves that it is the latter.
 *
 * It also refuses a source in which the rows and the definition of one collection differ in their versions.
 */

import { NokvError } from '../../base/errors.js';
import { isCollectionKey } from '../../library/encoding/collection-prefix.js';
import { definitionIfReadable } from '../../library/indexes/format/definition.js';
import { isSameState, type RowsVersion, shownVersion } from '../../library/indexes/tools/copied-version.js';
import { classifyKey } from '../../library/indexes/tools/tools.js';
import { formatPath } from '../decoded-rows/collections.js';
import type { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { fieldBytes } from '../json-lines/row-line.js';
import { versionLineAt } from '../json-lines/version-line.js';
import { SourceVersions } from './source-versions.js';

interface SourceCollection {
  readonly path: readonly string[];
  hasDefinition: boolean;
  /** The version of its first row or definition. */
  version?: RowsVersion;
}

export class SourceDefinitions {
  /** True if the latest line is the last line of an export, and has the number of the rows before it. */
  isWhole = false;
  readonly #collections = new Map<string, SourceCollection>();
  readonly #source: string;
  readonly #versions: SourceVersions;
  /** The number of rows since the last line of the previous export, because a source may join several exports. */
  #rows = 0;

  /** `assumed` is the value of `--row-version`. */
  constructor(source: string, assumed?: number) {
    this.#source = source;
    this.#versions = new SourceVersions(source, assumed);
  }

  /** The collections whose definitions have not occurred. */
  get lacking(): Readonly<SourceCollection>[] {
    return [...this.#collections.values()].filter(({ hasDefinition }) => !hasDefinition);
  }

  /**
   * Takes the current line of `reader`. Call it once for each line of the source, in order.
   * @throws NokvError NOKV_INVALID if an earlier line of the same collection has another version
   */
  add(row: ParsedLine, reader: LineReader): void {
    this.#versions.add(row, reader);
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
    if (kind === 'row') {
      this.#mustAgree(found, this.#versions.versionAt(path), reader.line);
    } else if (kind === 'definition') {
      const definition = definitionIfReadable(fieldBytes(row.value), formatPath(path));
      if (definition !== undefined) this.#mustAgree(found, definition, reader.line);
    }
  }

  #mustAgree(found: SourceCollection, stated: RowsVersion | undefined, line: number): void {
    const earlier = (found.version ??= stated ?? {});
    if (isSameState(earlier, stated ?? {})) return;
    const [source, collection] = [this.#source, formatPath(found.path)];
    const own = stated === undefined ? 'it states no version' : `it has ${shownVersion(stated)}`;
    const problem = `${own}, but earlier lines of the collection ${collection} have ${shownVersion(earlier)}`;
    throw new NokvError('NOKV_INVALID', `Cannot use line ${line} of ${source}: ${problem}`, {
      hint: 'Do not join exports of different versions. The rows of an export must stay between its lines with "row_version"',
      details: { source, line, collection },
    });
  }
}
