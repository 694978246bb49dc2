/** Finds the lines with which an export states the versions of its defined collections (json-lines/version-line.ts). */

import { splitCollectionKey } from '../../base/rows/collection-key.js';
import type { StoredRow } from '../../engine/read/row.js';
import { isCollectionKey } from '../../library/encoding/collection-prefix.js';
import { definitionKeyOf, isInternalName } from '../../library/indexes/format/layout.js';
import { unfinishedUpgrade } from '../../library/indexes/format/row-version.js';
import {
  copiedVersionKeyOf,
  decodeCopiedVersion,
  type RowsVersion,
} from '../../library/indexes/tools/copied-version.js';
import type { ViewFlags } from '../decoded-rows/app-view.js';
import { formatPath, prefixOfPath } from '../decoded-rows/collections.js';
import { type DefinitionSource, readDefinition, versionedDefinitionOf } from '../decoded-rows/definitions.js';
import { encodeVersionLine, END_OF_VERSIONS } from '../json-lines/version-line.js';

/** The line after the rows of an export that has stated a version. */
export const LAST_LINE = encodeVersionLine(END_OF_VERSIONS);

/**
 * Returns the first line of an export with `--collection`, if it needs one. `flags` come from `withDefinition`.
 * @throws NokvError NOKV_INVALID during an upgrade, because the file could not tell the versions of its rows apart
 */
export function firstLineOf({ collection = [], rowVersion = 1, upgrading }: ViewFlags): string | undefined {
  if (upgrading !== undefined) throw unfinishedUpgrade(formatPath(collection), { version: rowVersion });
  return rowVersion === 1 ? undefined : encodeVersionLine({ collection, row_version: rowVersion });
}

/** Follows the rows of an export of stored keys. */
export class StoredVersions {
  readonly #source: DefinitionSource;
  /** The prefix of the latest collection, which spares its other rows the parsing of their keys. */
  #prefix: Buffer | undefined;
  /** The latest defined collection, whose entries, rows and definition are adjacent. */
  #defined = '';

  /** `source` must read the snapshot of the export. */
  constructor(source: DefinitionSource) {
    this.#source = source;
  }

  /** Returns the line that must precede each of some rows of the next page. */
  async linesIn(page: readonly StoredRow[]): Promise<Map<StoredRow, string>> {
    const lines = new Map<StoredRow, string>();
    for (const row of page) {
      const collection = this.#enter(row.key);
      if (collection === undefined) continue;
      const { version = 1, upgrading } = (await this.#versionOf(prefixOfPath(collection))) ?? {};
      if (version > 1) lines.set(row, encodeVersionLine({ collection, row_version: version, upgrading }));
    }
    return lines;
  }

  /** The rows of an unfinished import have no definition yet, but a record of their version. */
  async #versionOf(prefix: Uint8Array): Promise<RowsVersion | undefined> {
    const bytes = await readDefinition(this.#source, definitionKeyOf(prefix));
    if (bytes !== undefined) return versionedDefinitionOf(bytes);
    const record = await readDefinition(this.#source, copiedVersionKeyOf(prefix));
    return record === 'denied' ? undefined : decodeCopiedVersion(record);
  }

  /** Returns the path of a defined collection if this is the first of its keys. */
  #enter(key: Uint8Array): readonly string[] | undefined {
    if (!isCollectionKey(key)) return undefined;
    const known = this.#prefix;
    if (known !== undefined && key.length >= known.length && known.compare(key, 0, known.length) === 0) {
      return undefined;
    }
    const split = splitCollectionKey(key);
    if (split === undefined) return undefined;
    this.#prefix = Buffer.from(key.subarray(0, key.length - split.key.length));
    const path = split.names.slice(0, -1);
    const id = JSON.stringify(path);
    if (path.length === 0 || !isInternalName(split.names.at(-1) as string) || id === this.#defined) return undefined;
    this.#defined = id;
    return path;
  }
}
