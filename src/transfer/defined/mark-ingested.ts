/** Marks the indexes that an ingest of tables bypasses. */
import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { prefixEnd, successorOf, type UserRange } from '../../base/key-range.js';
import { COLLECTIONS_MARK, splitCollectionKey } from '../../base/rows/collection-key.js';
import { BlockCache } from '../../engine/cache/block-cache.js';
import { encodeKey, FAMILY_DEFAULT, userKeyOf } from '../../engine/key.js';
import { TableReader } from '../../engine/sst/table-reader.js';
import { classifyKey, type MarkedIndexes, markForRebuild } from '../../indexes/tools.js';
import { userRangeOf } from './encoded-range.js';

/**
 * Marks the indexes around an ingest. The first mark covers a crash during the ingest. The second one is needed because the tables may
 * replace a definition, and because a rebuild may have run meanwhile. Tables without keys of defined collections cause no call at all.
 */
export class IngestMarks {
  readonly #openPlace: () => Promise<object>;
  readonly #onMarked: (marked: MarkedIndexes) => void;
  #ranges: readonly UserRange[] = [];

  constructor(openPlace: () => Promise<object>, onMarked: (marked: MarkedIndexes) => void) {
    this.#openPlace = openPlace;
    this.#onMarked = onMarked;
  }

  /** Call it before the first row is written. */
  async before(fs: Fs, paths: readonly string[]): Promise<void> {
    this.#ranges = paths.flatMap((path) => definedRangesIn(fs, path));
    await this.#mark();
  }

  /** Awaits the ingest, and marks again, also after a failure, which may have written some of the rows. */
  async after<T>(ingest: Promise<T>): Promise<T> {
    const result = await ingest.catch(async (error: unknown) => {
      await this.#mark().catch(() => undefined);
      throw error;
    });
    await this.#mark().catch((cause: unknown) => {
      throw new NokvError(
        'NOKV_UNHEALTHY',
        'The tables are ingested, but their indexes could not be marked for a rebuild',
        {
          hint: 'Run "nokv index rebuild --collection NAME" for each defined collection in the tables',
          cause,
        },
      );
    });
    return result;
  }

  async #mark(): Promise<void> {
    if (this.#ranges.length === 0) return;
    for (const marked of await markForRebuild(await this.#openPlace(), this.#ranges))
      this.#onMarked(marked);
  }
}

/** Returns the range deletes of a table, and one of its keys from each part of a defined collection. It seeks once for each collection. */
function definedRangesIn(fs: Fs, path: string): UserRange[] {
  const reader = TableReader.openAlone(fs, path, new BlockCache(0));
  const row = reader.newCursor();
  try {
    const ranges = reader
      .rangeTombstones()
      .flatMap(({ lower, upper }) => userRangeOf(lower, upper));
    for (let from: Uint8Array | undefined = COLLECTIONS_MARK; from !== undefined;) {
      const target = encodeKey(FAMILY_DEFAULT, from);
      row.seek(target, 0, target.length);
      if (!row.valid || row.keyBytes[row.keyStart] !== FAMILY_DEFAULT) break;
      const key = userKeyOf(row.keyBytes.subarray(row.keyStart, row.keyStart + row.keyLength));
      if (classifyKey(key) !== undefined) ranges.push({ start: key, end: successorOf(key) });
      // No name begins with 0xff, so the keys from there on, such as those of Redis, belong to no collection.
      if (key[COLLECTIONS_MARK.length] === 0xff) break;
      const own = splitCollectionKey(key)?.key;
      from =
        own === undefined ? successorOf(key) : prefixEnd(key.subarray(0, key.length - own.length));
    }
    return ranges;
  } finally {
    row.close();
    reader.close();
  }
}
