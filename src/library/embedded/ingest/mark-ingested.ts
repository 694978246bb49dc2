/** Checks the tables of an ingest against the defined collections, and marks the indexes that the ingest bypasses. */

import type { Env, Fs } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { successorOf, type UserRange } from '../../../base/key-range.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import {
  classifyKey,
  hostOf,
  markAfterChanges,
  type MarkedIndexes,
  markForRebuild,
  prefixOf,
} from '../../indexes/tools/tools.js';
import { IngestLease } from '../../indexes/upgrade/ingest-lease.js';
import { userRangeOf } from './encoded-range.js';
import { collectionStartsIn, keyOfRow } from './table-collections.js';
import { mustMatchKeys } from './table-keys.js';
import {
  type CheckedCollection,
  collectionsIn,
  dropCopiedVersions,
  mustHaveKeptVersions,
  mustKeepVersions,
} from './table-versions.js';

/**
 * Marks the indexes around an ingest. The first mark and marked-tables.ts cover a crash during the ingest. The second
 * mark is needed because a rebuild may have run meanwhile. Tables without keys of defined collections cause no call at
 * all.
 */
export class IngestMarks {
  readonly #openPlace: () => Promise<object>;
  readonly #onMarked: (marked: MarkedIndexes) => void;
  #ranges: readonly UserRange[] = [];
  #collections: readonly CheckedCollection[] = [];
  #lease: IngestLease | undefined;

  constructor(openPlace: () => Promise<object>, onMarked: (marked: MarkedIndexes) => void) {
    this.#openPlace = openPlace;
    this.#onMarked = onMarked;
  }

  /**
   * Call it before the first row is written. If it resolves, the collections have a lease until `after` ends.
   * @throws (rejects) as `mustKeepVersions` and `mustMatchKeys`
   */
  async before(
    env: Pick<Env, 'fs' | 'clock'>,
    paths: readonly string[],
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const ranges = paths.flatMap((path) => definedRangesIn(env.fs, path));
    if (ranges.length === 0) return;
    const place = await this.#openPlace();
    const host = hostOf(place);
    const ingested = collectionsIn(env.fs, paths);
    const prefixes = ingested.map(({ path }) => prefixOf(host.prefix, path));
    this.#lease = new IngestLease(host, prefixes);
    try {
      await this.#lease.acquire();
      this.#collections = await mustKeepVersions(place, ingested);
      for (const collection of this.#collections) await mustMatchKeys(place, env, collection, signal);
      // On a cluster, `after` also sees a refusal, which must mark nothing.
      this.#ranges = ranges;
      await this.#mark(markForRebuild);
    } catch (error) {
      await this.#lease.release();
      throw error;
    }
  }

  /** Awaits the ingest, and marks again, also after a failure, which may have written some of the rows. */
  async after<T>(ingest: Promise<T>): Promise<T> {
    try {
      return await this.#finish(ingest);
    } finally {
      await this.#lease?.release();
    }
  }

  async #finish<T>(ingest: Promise<T>): Promise<T> {
    const result = await ingest.catch(async (error: unknown) => {
      // A write that has timed out may still be applied.
      if (hasCode(error, 'NOKV_TIMEOUT')) this.#lease?.abandon();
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
    if (this.#collections.length === 0) return result;
    const place = await this.#openPlace();
    await mustHaveKeptVersions(place, this.#collections);
    const recorded = this.#collections.filter(({ isRecorded }) => isRecorded).map(({ path }) => path);
    await dropCopiedVersions(place, recorded);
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
