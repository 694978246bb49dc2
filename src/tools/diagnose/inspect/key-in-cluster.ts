/**
 * The cluster part of `nokv find`: the region that contains a key, the transaction that has locked it, and the Raft log
 * entries that write it. If these cannot be read, find-key.ts reports that and still shows the key's rows.
 */

import { equalBytes } from '../../../base/bytes/bytes.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { RAFT_DIRECTORY, segmentName } from '../../../base/record-log/raft-log-files.js';
import { decodeRegionEntry } from '../../../cluster/raftstore/region/entry.js';
import { type Ingest, spanHolds } from '../../../cluster/raftstore/region/ingest.js';
import type { RegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { KIND_DELETE } from '../../../engine/entry.js';
import { PlainTable } from '../../../engine/external/plain-table.js';
import type { KeyFinder } from '../../../engine/inspect/key-history.js';
import { encodeKey, familyName, locksOf, commitRecordsOf, ROW_FAMILIES } from '../../../engine/key.js';
import { decodeLock, decodeCommitRecord, type LockRecord } from '../../../engine/store-rows/transaction-rows.js';
import { type Entry, ENTRY_NORMAL } from '../../../raft/core/index.js';
import { replayRaftLog } from '../../../raft/log/log-replay.js';
import { readRegionRows } from './stored-regions.js';

export interface KeyInCluster {
  readonly cluster_id: string;
  readonly store_id: number;
  /** The key's region, or null if this store has no replica of it. */
  readonly region: { readonly id: number; readonly applied_index: number } | null;
  /** The locks on the key, at most one per column family. */
  readonly locks: readonly KeyLock[];
  /** The latest logged changes, oldest first. Those after the applied index are not reflected in the rows yet. */
  readonly raft_log: readonly LoggedChange[];
}

export interface KeyLock {
  readonly family: string;
  /** The startTs, which identifies the transaction. */
  readonly start: number;
  readonly kind: 'put' | 'delete';
  readonly primary_family: string;
  /** The primary key, whose commit record decides the transaction. */
  readonly primary_key: Uint8Array;
  /**
   * The wall time in milliseconds at which the lock expires, after which other clients may roll the transaction back.
   */
  readonly overdue_at_ms: number;
  /** The transaction's status. `elsewhere` means that this store has no replica of the primary key's region. */
  readonly outcome: 'committed' | 'rolled back' | 'undecided' | 'elsewhere';
}

export interface LoggedChange {
  readonly family: string;
  readonly kind: 'put' | 'delete' | 'lock' | 'unlock';
  readonly version: number;
  readonly index: number;
  readonly term: number;
  readonly file: string;
  /** The offset of the entry's record in `file`. */
  readonly offset: number;
  readonly is_applied: boolean;
}

/** A running node may delete files during a read, which is then repeated up to this many times. */
const ATTEMPTS = 5;

/** `families` are column families of user rows. @throws NokvError if the regions cannot be read */
export async function keyInCluster(
  env: Env,
  workdir: string,
  finder: KeyFinder,
  families: readonly number[],
  key: Uint8Array,
  changesMax: number,
): Promise<KeyInCluster> {
  const { clusterId, storeId, rows } = await withRetries(() => readRegionRows(workdir, env));
  const regionOf = (some: Uint8Array): RegionMeta | undefined =>
    rows.find((row) => row.state === 'live' && containsKey(row, some));
  const region = regionOf(key);
  const locks = families.flatMap((family) => {
    const newest = finder.value(locksOf(family), key);
    if (newest === undefined) return [];
    const lock = decodeLock(newest, workdir);
    const isHere = regionOf(lock.primaryKey) !== undefined;
    return [lockJson(family, lock, isHere ? outcomeOf(finder, lock, workdir) : 'elsewhere')];
  });
  const changes = region === undefined ? [] : await withRetries(() => loggedChanges(env, workdir, region, key));
  return {
    cluster_id: clusterId,
    store_id: storeId,
    region: region === undefined ? null : regionJson(region),
    locks,
    raft_log: changes.slice(-changesMax),
  };
}

const regionJson = (region: RegionMeta): KeyInCluster['region'] => ({
  id: region.regionId,
  applied_index: region.applied,
});

function lockJson(family: number, lock: LockRecord, outcome: KeyLock['outcome']): KeyLock {
  return {
    family: familyName(family),
    start: lock.startTs,
    kind: lock.value === undefined ? 'delete' : 'put',
    primary_family: familyName(lock.primaryFamily),
    primary_key: lock.primaryKey.slice(),
    overdue_at_ms: lock.untilMs,
    outcome,
  };
}

function outcomeOf(finder: KeyFinder, lock: LockRecord, workdir: string): KeyLock['outcome'] {
  const { startTs, primaryFamily, primaryKey } = lock;
  const found = finder.value(commitRecordsOf(primaryFamily), primaryKey, startTs);
  if (found === undefined) return 'undecided';
  return decodeCommitRecord(found, workdir).commitTs === 0 ? 'rolled back' : 'committed';
}

/** Returns the changes to the key in the entries that the region's Raft log still holds. */
function loggedChanges(env: Env, workdir: string, region: RegionMeta, key: Uint8Array): LoggedChange[] {
  // A later record with the same index replaces the earlier entry.
  const byIndex = new Map<number, LoggedChange[]>();
  const { regions } = replayRaftLog(env.fs, env.fs.join(workdir, RAFT_DIRECTORY), {
    bootId: env.host.bootId,
    synced: undefined,
    onRecord: (segment, offset, parts) => {
      const file = `${RAFT_DIRECTORY}/${segmentName(segment)}`;
      for (const { regionId, entries } of parts) {
        if (regionId !== region.regionId) continue;
        for (const { entry } of entries) {
          const { index, term } = entry;
          const place = { index, term, file, offset, is_applied: index <= region.applied };
          const changes = changesIn(entry, key).map((change) => ({ ...change, ...place }));
          if (changes.length > 0) byIndex.set(index, changes);
          else byIndex.delete(index);
        }
      }
    },
  });
  const log = regions.find(({ regionId }) => regionId === region.regionId);
  if (log === undefined) return [];
  const last = log.offset + log.slots.length;
  return [...byIndex]
    .filter(([index]) => index > log.offset && index <= last)
    .sort(([a], [b]) => a - b)
    .flatMap(([, changes]) => changes);
}

type Change = Pick<LoggedChange, 'family' | 'kind' | 'version'>;

function changesIn({ type, index, data }: Entry, key: Uint8Array): Change[] {
  if (type !== ENTRY_NORMAL || data.length === 0) return [];
  const entry = decodeRegionEntry(data, `entry ${index}`);
  if (entry.ingest !== undefined) return ingestedChanges(entry.ingest, entry.version, key);
  return entry.operations.flatMap((operation): Change[] => {
    const { family, kind, version } = operation;
    const own = operation.key as Uint8Array;
    const isOurs = own.length === key.length && equalBytes(key, 0, own, 0, key.length);
    const isDelete = kind === KIND_DELETE;
    if (!isOurs) return [];
    if (ROW_FAMILIES.includes(family)) {
      return [{ family: familyName(family), kind: isDelete ? 'delete' : 'put', version }];
    }
    const locked = ROW_FAMILIES.find((one) => locksOf(one) === family);
    if (locked === undefined) return [];
    return [{ family: familyName(locked), kind: isDelete ? 'unlock' : 'lock', version }];
  });
}

function ingestedChanges(ingest: Ingest, version: number, key: Uint8Array): Change[] {
  if (!spanHolds(ingest, ingest.family, key)) return [];
  const family = familyName(ingest.family);
  if (!('table' in ingest)) return [{ family, kind: 'put', version }];
  const wanted = encodeKey(ingest.family, key);
  const table = PlainTable.of(ingest.table, 'the table of an entry');
  try {
    for (let row = table.next(); row !== undefined; row = table.next()) {
      if (row.keyLength === wanted.length && equalBytes(wanted, 0, row.keyBytes, row.keyStart, row.keyLength)) {
        return [{ family, kind: row.kind === KIND_DELETE ? 'delete' : 'put', version }];
      }
    }
    return [];
  } finally {
    table.close();
  }
}

/** Retries a read, because a running node may delete files while they are being read. */
async function withRetries<T>(read: () => T | Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof NokvError) || attempt === ATTEMPTS) throw error;
    }
  }
}
