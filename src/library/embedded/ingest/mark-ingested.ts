/** Marks the indexes that an ingest of tables bypasses. */

import type { Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { successorOf, type UserRange } from '../../../base/key-range.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import { classifyKey, markAfterChanges, type MarkedIndexes, markForRebuild } from '../../indexes/tools/tools.js';
import { userRangeOf } from './encoded-range.js';
import { collectionStartsIn, keyOfRow } from './table-collections.js';
import { dropCopiedVersions, mustKeepVersions } from './table-versions.js';

/**
 * Marks the indexes around an ingest. The first mark and marked-tables.ts cover a crash during the ingest. The second
 * mark is needed because a rebuild may have run meanwhile. Tables without keys of defined collections cause no call at
 * all.
 */
export class IngestMarks {
  readonly #openPlace: () => Promise<object>;
  readonly #onMarked: (marked: MarkedIndexes) => void;
  #ranges: readonly UserRange[] = [];
  /** The collections that have a record of their version, in the target or in the tables. */
  #recorded: readonly (readonly string[])[] = [];

  constructor(openPlace: () => Promise<object>, onMarked: (marked: MarkedIndexes) => void) {
    this.#openPlace = openPlace;
    this.#onMarked = onMarked;
  }

  /** Call it before the first row is written. @throws (rejects) as `mustKeepVersions` */
  async before(fs: Fs, paths: readonly string[]): Promise<void> {
    this.#ranges = paths.flatMap((path) => definedRangesIn(fs, path));
    if (this.#ranges.length > 0) this.#recorded = await mustKeepVersions(await this.#openPlace(), fs, paths);
    await this.#mark(markForRebuild);
  }

  /** Awaits the ingest, and marks again, also after a failure, which may have written some of the rows. */
  async after<T>(ingest: Promise<T>): Promise<T> {
    const result = await ingest.catch(async (error: unknown) => {
      await this.#mark(markForRebuild).catch(() => undefined);
      throw error;
    });
    await this.#mark(markAfterChanges).catch((cause: unknown) => {
      throw new NokvError(
        'NOKV_UNHEALTHY',
        'The tables are ingested, but their indexes could not be marked for a rebuild',
        {
          hint: 'Run "nokv index rebuild --collection NAME" for each defined collection in the tables',
          cause,
        },
      );
    });
    if (this.#recorded.length > 0) await dropCopiedVersions(await this.#openPlace(), this.#recorded);
    return result;
  }

  async #mark(mark: typeof markAfterChanges): Promise<void> {
    if (this.#ranges.length === 0) return;
    for (const marked of await mark(await this.#openPlace(), this.#ranges)) this.#onMarked(marked);
  }
}

/** Returns the range deletes of a table, and one of its keys from each part of a defined collection. */
function definedRangesIn(fs: Fs, path: string): UserRange[] {
  const reader = TableReader.openAlone(fs, path);
  try {
    const ranges = reader.rangeTombstones().flatMap(({ lower, upper }) => userRangeOf(lower, upper));
    for (const row of collectionStartsIn(reader)) {
      const key = keyOfRow(row);
      if (classifyKey(key) !== undefined) ranges.push({ start: key, end: successorOf(key) });
    }
    return ranges;
  } finally {
    reader.close();
  }
}
