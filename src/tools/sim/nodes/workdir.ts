/** The workdir of a simulated node: its engine options, and readers that inspect it on a copy of the disk. */

import { CorruptionError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { decodeRegionMeta, type RegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../../cluster/raftstore/region/store-rows.js';
import { storedFloor } from '../../../cluster/raftstore/txn/safe-point-floor.js';
import type { Db } from '../../../engine/db.js';
import { startJob } from '../../../engine/jobs.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, locksOf, ROW_FAMILIES } from '../../../engine/key.js';
import type { FamilyName, OpenOptions } from '../../../engine/options.js';
import type { Snapshot } from '../../../engine/read-state/snapshot.js';
import type { StoredEntry } from '../../../engine/read/entry-scan.js';
import { type ClusterDb, openClusterDb } from '../../../engine/region/cluster-db.js';
import type { Value } from '../check/register.js';
import type { MemFs } from '../env/mem-fs.js';
import { createSimEnv } from '../env/sim-env.js';
import { isTransactional } from '../workloads/keys.js';
import { decodeValue } from '../workloads/values.js';
import { withKeyOfDisk } from '../world/encryption.js';

export const WORKDIR = '/store';
export const CLUSTER_ID = 'simulated';
export const FAMILIES: readonly FamilyName[] = ['default', 'lock', 'write'];
export const LOCKS = ROW_FAMILIES.map(locksOf);

/** Memtables and segments are small, so that flushes and compactions come within seconds. */
export const ENGINE: OpenOptions = {
  memtableBytes: 65_536,
  memtableCount: 3,
  tableBytes: 16_384,
  baseLevelBytes: 65_536,
  blockBytes: 512,
  l0CompactionTrigger: 2,
  valueThreshold: 300,
  valueLogFileBytes: 65_536,
  manifestRewriteBytes: 4096,
  cacheBytes: 262_144,
  indexCacheBytes: 65_536,
};

/** A version of a row, as it was written. */
export interface WrittenRow {
  readonly key: string;
  readonly version: number;
  readonly value: Value;
}

/** A replica as a disk holds it. */
export interface Replica {
  readonly regionId: number;
  /** The applied index. */
  readonly applied: number;
  /** The members, the locks and the rows other than `kept`, as text. */
  readonly content: string;
  /** The wall time in milliseconds against which expiry is evaluated. */
  readonly nowMs: number;
  /** Compaction may have dropped the rows that expired by this wall time. The replica serves no reads before it. */
  readonly collectedMs: number;
  /** The rows that predate the migration to a cluster, and those of the API workloads. */
  readonly kept: readonly KeptRow[];
  /** All versions of rows that transactions write: recorded ones, and those that move money. */
  readonly written: readonly WrittenRow[];
}

/** A row that no client of a cluster touches. */
export interface KeptRow {
  readonly text: string;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

/**
 * Reads the replicas on a disk. `disk` is a private copy, which this function may change. An ingested table is durable
 * before the applied index is, so with `hasIngests` the versions above a replica's applied one are ignored, as every
 * read ignores them.
 */
export async function readReplicas(disk: MemFs, hasIngests = false): Promise<readonly Replica[]> {
  if (disk.stat(`${WORKDIR}/CURRENT`) === undefined) return [];
  const env = withKeyOfDisk(createSimEnv(1, disk, { startJob }));
  const opened = await openClusterDb(env, WORKDIR, { ...ENGINE, readOnly: true });
  // A replica that is being repaired is known to be incomplete.
  opened.lost.load();
  const whole = liveRegions(opened, WORKDIR).filter((row) => opened.lost.errorIn(row) === undefined);
  const replicas = replicasOf(opened, whole, hasIngests);
  env.executor.abandon();
  return replicas;
}

/** Describes what is unreadable or lost on the disk of a running store, or returns ''. */
export async function findCorruption(live: MemFs): Promise<string> {
  const disk = live.killClone();
  disk.syncMode = 'microtask';
  const env = withKeyOfDisk(createSimEnv(1, disk, { startJob }));
  try {
    const opened = await openClusterDb(env, WORKDIR, { ...ENGINE, readOnly: true });
    opened.lost.load();
    const errors = opened.reader.state.tree.tables().flatMap(({ reader }) => reader.verify());
    // This reads every value that a table or the WAL points to.
    Array.from(opened.db.storedEntries());
    return (errors[0] ?? opened.lost.all[0]?.error)?.message ?? '';
  } catch (error) {
    if (error instanceof CorruptionError) return error.message;
    throw error;
  } finally {
    env.executor.abandon();
  }
}

export function liveRegions({ reader }: ClusterDb, workdir: string): readonly RegionMeta[] {
  const store = reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  const ids = store === undefined ? [] : decodeStoreRow(store, workdir).regions;
  return ids.flatMap((id) => {
    const bytes = reader.get(FAMILY_SYSTEM, regionKey(id), 1);
    const row = bytes === undefined ? undefined : decodeRegionMeta(bytes, workdir);
    return row?.state === 'live' ? [row] : [];
  });
}

export function replicasOf(opened: ClusterDb, live: readonly RegionMeta[], hasIngests = false): readonly Replica[] {
  const entries = live.length === 0 ? [] : [...opened.db.storedEntries()];
  return live.map((row) => replicaOf(opened, row, entries, hasIngests ? Math.max(1, row.maxVersion) : undefined));
}

/** Extracts one replica from `entries`, which are all entries on the disk. It ignores the versions above `newest`. */
function replicaOf(
  opened: ClusterDb,
  row: RegionMeta,
  entries: readonly StoredEntry[],
  newest: number | undefined,
): Replica {
  const versions = new Map<string, number>();
  const locked = new Map<string, string>();
  const written: WrittenRow[] = [];
  for (const { family, key, version, kind, value } of entries) {
    if (!containsKey(row, key) || version > (newest ?? Infinity)) continue;
    const name = new TextDecoder().decode(key);
    // The newest one comes first.
    if (LOCKS.includes(family) && !locked.has(`${family} ${name}`)) {
      locked.set(`${family} ${name}`, kind === 'put' ? ` ${name} is locked @${version}` : '');
    }
    if (family !== FAMILY_DEFAULT) continue;
    if (!versions.has(name)) versions.set(name, version);
    if (isTransactional(name)) written.push({ key: name, version, value: decodeValue(value) });
  }
  const rows: string[] = [];
  const snapshot = opened.snapshotAt(row.nowMs);
  const kept = rowsOf(opened.db, { snapshot, start: row.start, end: row.end, version: newest }, (key, value) => {
    rows.push(`${key}@${versions.get(key)}=${decodeValue(value) ?? ''}`);
  });
  snapshot.close();
  const { voters, learners } = row.confState;
  const members = `members ${voters.join()} learners ${learners.join()}`;
  const content = `${members} ${rows.join(' ')}${[...locked.values()].join('')}`;
  const { regionId, applied, nowMs } = row;
  const collectedMs = wallMsOf(storedFloor(opened));
  return { regionId, applied, content, nowMs, collectedMs, kept, written };
}

/** A range to read. Without `snapshot`, the read sees the latest state. */
export interface ReadRange {
  readonly snapshot?: Snapshot;
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
  /** The highest MVCC version that the read sees. */
  readonly version?: number | undefined;
}

/** Returns the live rows that the cluster's clients never touch, and passes the other rows to `onOther`. */
export function rowsOf(
  db: Db,
  { snapshot, start, end, version }: ReadRange,
  onOther: (key: string, value: Uint8Array) => void = () => undefined,
): KeptRow[] {
  const kept: KeptRow[] = [];
  for (const columnFamily of FAMILIES) {
    const iterator = db.iterator({
      columnFamily,
      ...(snapshot && { snapshot }),
      ...(start && { gte: start }),
      ...(end && { lt: end }),
      ...(version === undefined ? {} : { version }),
    });
    for (let isRow = iterator.first(); isRow; isRow = iterator.next()) {
      const { value, expiresAt } = iterator;
      const key = new TextDecoder().decode(iterator.key);
      if (columnFamily === 'default' && key.startsWith('k')) onOther(key, value);
      else kept.push({ text: `${columnFamily} ${key}=${decodeValue(value) ?? ''}`, expiresAt });
    }
    iterator.close();
  }
  return kept;
}
