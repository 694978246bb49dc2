/**
 * The rows in the workdir of one store of a cluster. A store has only the regions of which it is a replica, and it
 * keeps the writes of unfinished transactions in locks. This snapshot includes the locks of committed transactions, and
 * reports what it lacks.
 */

import { familyOf, REPLICATED_SYSTEM_FAMILY } from '../../base/arguments/families.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import {
  byStart,
  containsKey,
  gapsBetween,
  intersectRanges,
  isEmptyRange,
  type UserRange,
} from '../../base/key-range.js';
import { RAFT_DIRECTORY } from '../../base/record-log/raft-log-files.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import { decodeRegionMeta, type RegionMeta } from '../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../cluster/raftstore/region/store-rows.js';
import { boundsOf, keyAfter, keyRangeOf } from '../../engine/key-range.js';
import { COLLECTION_FAMILIES, FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM } from '../../engine/key.js';
import type { StoredRow } from '../../engine/read/row.js';
import { type ClusterDb, openClusterDb } from '../../engine/region/cluster-db.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';
import type { StoredLock } from '../../engine/store-rows/stored-locks.js';
import { replayRaftLog } from '../../raft/log/log-replay.js';
import { storedSpanOf } from '../../redis/backend/local-rows.js';
import { parentRowKey } from '../../redis/keyspace/parent-rows.js';
import { collectionIdOf, elementSpan } from '../../redis/rows/element-keys.js';
import { DbRows } from '../row-store/db-rows.js';
import type { RowSnapshot } from '../row-store/row-store.js';

/** What the rows of one store lack. */
export interface StoreGaps {
  /** The key ranges of which the store has no replica. */
  readonly missingRanges: readonly UserRange[];
  /** The regions whose Raft log has entries that the store has not applied. */
  readonly incompleteRegions: readonly RegionMeta[];
  /**
   * The transactions whose outcome the store does not know, with the keys that they have locked here. Their writes are
   * left out.
   */
  readonly undecided: readonly {
    readonly startTs: number;
    readonly startMs: number;
    readonly keys: readonly Uint8Array[];
  }[];
  /** The keys of Redis collections that were left out, because their elements lie in a missing range. */
  readonly missingCollections: readonly Uint8Array[];
}

export class StoreSnapshot implements RowSnapshot {
  readonly notes = { columnFamily: REPLICATED_SYSTEM_FAMILY };
  readonly #db: ClusterDb;
  readonly #rows: DbRows;
  /** The live regions, in key order. */
  readonly #regions: readonly RegionMeta[];
  readonly #missing: readonly UserRange[];
  readonly #undecided: readonly StoredLock[];
  readonly #missingCollections: Uint8Array[] = [];

  private constructor(db: ClusterDb, storeRow: Uint8Array) {
    const { workdir } = db.db;
    this.#db = db;
    this.#rows = new DbRows(db.db);
    this.#regions = decodeStoreRow(storeRow, workdir)
      .regions.map((regionId) => db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1))
      .flatMap((bytes) => (bytes === undefined ? [] : [decodeRegionMeta(bytes, workdir)]))
      .filter(({ state }) => state === 'live')
      .sort(byStart);
    this.#missing = gapsBetween(this.#regions);
    const { undecided } = db.db.parts.overlayCommittedLocks();
    this.#undecided = undecided.filter(({ key }) => this.#regions.some((region) => containsKey(region, key)));
  }

  /**
   * Returns undefined if the store has not finished bootstrapping. @throws the errors of `openClusterDb`;
   * CorruptionError
   */
  static async open(env: Env, workdir: string): Promise<StoreSnapshot | undefined> {
    const db = await openClusterDb(env, workdir, { readOnly: true });
    let snapshot: StoreSnapshot | undefined;
    try {
      const storeRow = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
      snapshot = storeRow && new StoreSnapshot(db, storeRow);
      return snapshot;
    } finally {
      if (snapshot === undefined) await db.db.close();
    }
  }

  get(key: Uint8Array, options: Pick<ReadOptions, 'columnFamily'> = {}): Promise<StoredRow | undefined> {
    const [page] = this.scan({ ...options, gte: key, lte: key });
    return Promise.resolve(page?.[0]);
  }

  /**
   * Ascending only. Rows outside the live regions are skipped, because they are what is left of a replica that was
   * removed.
   */
  *scan(range: RowRange): Generator<readonly StoredRow[], void, void> {
    const { columnFamily = 'default' } = range;
    const [family, keys] = [familyOf({ columnFamily }), keyRangeOf(range)];
    let left = range.limit ?? Infinity;
    for (const region of this.#regions) {
      const part = intersectRanges(keys, region);
      if (isEmptyRange(part)) continue;
      for (const page of this.#rows.scan({ columnFamily, ...boundsOf(part) })) {
        const rows: StoredRow[] = [];
        for (const row of page) if (rows.length < left && this.#isWhole(family, row)) rows.push(row);
        if (rows.length > 0) yield rows;
        left -= rows.length;
        if (left === 0) return;
      }
    }
  }

  /** False for the head of a collection whose other rows this store may lack. Its key is then added to the gaps. */
  #isWhole(family: number, { key, value }: StoredRow): boolean {
    const id = family === FAMILY_DEFAULT || family === FAMILY_REPLICATED_SYSTEM ? collectionIdOf(value) : undefined;
    if (id === undefined) return true;
    const spans = [elementSpan(id), { start: parentRowKey(id), end: keyAfter(parentRowKey(id)) }].map(storedSpanOf);
    if (!this.#missing.some((gap) => spans.some((span) => overlap(gap, span)))) return true;
    this.#missingCollections.push(family === FAMILY_REPLICATED_SYSTEM ? EMPTY_BYTES : new Uint8Array(key));
    return false;
  }

  /** Returns what a range lacks. Call it after the scans. */
  gapsIn(range: RowRange): StoreGaps {
    const [family, keys] = [familyOf({ columnFamily: range.columnFamily ?? 'default' }), keyRangeOf(range)];
    const undecided = new Map<number, Uint8Array[]>();
    for (const { family: locked, key, startTs } of this.#undecided) {
      const shown = COLLECTION_FAMILIES.includes(locked) ? FAMILY_DEFAULT : locked;
      if (shown !== family || !containsKey(keys, key)) continue;
      if (!undecided.has(startTs)) undecided.set(startTs, []);
      undecided.get(startTs)?.push(key);
    }
    const lastIndexes = this.#lastIndexes();
    const incompleteRegions = this.#regions.filter(
      (one) => overlap(one, keys) && (lastIndexes.get(one.regionId) ?? 0) > one.applied,
    );
    return {
      missingRanges: this.#missing.map((gap) => intersectRanges(gap, keys)).filter((gap) => !isEmptyRange(gap)),
      incompleteRegions,
      undecided: Array.from(undecided, ([startTs, locked]) => ({
        startTs,
        startMs: wallMsOf(startTs),
        keys: locked,
      })),
      missingCollections: this.#missingCollections,
    };
  }

  /** The last index of each region's Raft log. An unreadable log must not fail the export of rows that are intact. */
  #lastIndexes(): Map<number, number> {
    const { fs } = this.#db.db.parts.env;
    try {
      const { regions } = replayRaftLog(fs, fs.join(this.#db.db.workdir, RAFT_DIRECTORY), {
        bootId: '',
        synced: undefined,
      });
      return new Map(regions.map(({ regionId, offset, slots }) => [regionId, offset + slots.length]));
    } catch (error) {
      if (error instanceof NokvError) return new Map();
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#rows.close();
  }
}

const overlap = (a: UserRange, b: UserRange): boolean => !isEmptyRange(intersectRanges(a, b));
