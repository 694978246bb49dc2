/**
 * What a node of a cluster knows of a key beside its rows: the region that has it, the transaction that holds it, and the entries of the
 * raft log that write it. What cannot be read is named, and the rest is told.
 */
import { equalBytes } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { KIND_DELETE } from '../../engine/entry.js';
import type { KeyFinder } from '../../engine/inspect/key-history.js';
import { familyName, locksOf, outcomesOf, ROW_FAMILIES } from '../../engine/key.js';
import { RAFT_DIRECTORY, segmentName } from '../../log/raft-log-files.js';
import { type Entry, ENTRY_NORMAL } from '../../raft/core/index.js';
import { replayRaftLog } from '../../raft/log/log-replay.js';
import { decodeRegionEntry } from '../../raftstore/region/entry.js';
import {
  decodeLock,
  decodeOutcome,
  type LockRow,
} from '../../raftstore/region/transaction-rows.js';
import { holds } from '../diagnose/choose-regions.js';
import { readRegions, type StoredRegion } from './stored-regions.js';

export interface KeyInCluster {
  readonly cluster_id: string;
  readonly store_id: number;
  /** null: the key belongs to a region that has no replica here. */
  readonly region: { readonly id: number; readonly applied_index: number } | null;
  /** At most one a column family. */
  readonly locks: readonly KeyLock[];
  /** The newest ones, oldest first; those behind the applied index are not in the rows yet. */
  readonly raft_log: readonly LoggedChange[];
}

export interface KeyLock {
  readonly family: string;
  /** Its name: the timestamp with which the transaction began. */
  readonly start: number;
  readonly kind: 'put' | 'delete';
  readonly primary_family: string;
  /** The row whose outcome decides. */
  readonly primary_key: Uint8Array;
  /** From then on others may end the transaction, wall milliseconds. */
  readonly overdue_at_ms: number;
  /** elsewhere: the region of the primary row has no replica here. */
  readonly outcome: 'committed' | 'rolled back' | 'undecided' | 'elsewhere';
}

export interface LoggedChange {
  readonly family: string;
  readonly kind: 'put' | 'delete' | 'lock' | 'unlock';
  readonly version: number;
  readonly index: number;
  readonly term: number;
  readonly file: string;
  /** Of its record. */
  readonly offset: number;
  readonly is_applied: boolean;
}

/** Segments that go meanwhile make a look worthless. */
const ATTEMPTS = 5;

/** `families` are those of rows. @throws NokvError when the regions cannot be read */
export async function keyInCluster(
  env: Env,
  workdir: string,
  finder: KeyFinder,
  families: readonly number[],
  key: Uint8Array,
  changesMax: number,
): Promise<KeyInCluster> {
  const { clusterId, storeId, regions } = await patiently(() => readRegions(workdir));
  const regionOf = (some: Uint8Array): StoredRegion | undefined =>
    regions.find(({ row }) => row.state === 'live' && holds(row, some));
  const region = regionOf(key);
  const locks = families.flatMap((family) => {
    const [newest] = finder.values(locksOf(family), key);
    if (newest?.value === undefined) return [];
    const lock = decodeLock(newest.value, workdir);
    const isHere = regionOf(lock.primaryKey) !== undefined;
    return [lockJson(family, lock, isHere ? outcomeOf(finder, lock, workdir) : 'elsewhere')];
  });
  const changes =
    region === undefined ? [] : await patiently(() => loggedChanges(env, workdir, region, key));
  return {
    cluster_id: clusterId,
    store_id: storeId,
    region: region === undefined ? null : regionJson(region),
    locks,
    raft_log: changes.slice(-changesMax),
  };
}

const regionJson = ({ row }: StoredRegion): KeyInCluster['region'] => ({
  id: row.regionId,
  applied_index: row.applied,
});

function lockJson(family: number, lock: LockRow, outcome: KeyLock['outcome']): KeyLock {
  return {
    family: familyName(family),
    start: lock.start,
    kind: lock.value === undefined ? 'delete' : 'put',
    primary_family: familyName(lock.primaryFamily),
    primary_key: lock.primaryKey.slice(),
    overdue_at_ms: lock.untilMs,
    outcome,
  };
}

function outcomeOf(finder: KeyFinder, lock: LockRow, workdir: string): KeyLock['outcome'] {
  const { start, primaryFamily, primaryKey } = lock;
  const rows = finder.values(outcomesOf(primaryFamily), primaryKey);
  const found = rows.find(({ version }) => version === start)?.value;
  if (found === undefined) return 'undecided';
  return decodeOutcome(found, workdir).version === 0 ? 'rolled back' : 'committed';
}

/** Changes of the key by entries that the region still has in its log. */
function loggedChanges(
  env: Env,
  workdir: string,
  { row }: StoredRegion,
  key: Uint8Array,
): LoggedChange[] {
  // A later record with the index of an entry takes its place.
  const byIndex = new Map<number, LoggedChange[]>();
  const { regions } = replayRaftLog(env.fs, env.fs.join(workdir, RAFT_DIRECTORY), {
    bootId: env.host.bootId,
    synced: undefined,
    onRecord: (segment, offset, parts) => {
      const file = `${RAFT_DIRECTORY}/${segmentName(segment)}`;
      for (const { regionId, entries } of parts) {
        if (regionId !== row.regionId) continue;
        for (const { entry } of entries) {
          const { index, term } = entry;
          const place = { index, term, file, offset, is_applied: index <= row.applied };
          byIndex.set(
            index,
            changesIn(entry, key).map((change) => ({ ...change, ...place })),
          );
        }
      }
    },
  });
  const log = regions.find(({ regionId }) => regionId === row.regionId);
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
  return decodeRegionEntry(data, `entry ${index}`).operations.flatMap((operation): Change[] => {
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

/** Beside a node that writes, files may go between two looks. */
async function patiently<T>(look: () => T | Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await look();
    } catch (error) {
      if (!(error instanceof NokvError) || attempt === ATTEMPTS) throw error;
    }
  }
}
