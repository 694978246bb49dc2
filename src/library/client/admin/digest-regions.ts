/**
 * Computes and compares the digests of all replicas of a cluster, for `nokv regions verify`. Each region is read at a
 * snapshot that includes every acknowledged write. Each store hashes its own rows, so no rows cross the network.
 *
 * The regions are found by walking the key space, so that each key is covered exactly once. A list of the reported
 * regions would omit a region whose stores do not answer, and would include regions that a merge or a recovery has
 * replaced. If a region is split or merged before its comparison ends, or one of its replicas moves, only its keys are
 * compared again, at their first version.
 *
 * Stores keep old versions for the history window. A region that takes longer continues at a newer snapshot. Its
 * replicas are still comparable, because all of them read each page at the same snapshot, but the digests no longer
 * describe one state of the data.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { hasHiddenBound } from '../../../base/hidden-bounds.js';
import { FIRST_KEY, overlaps } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import type { RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { addFamilies, type FamilyTotals, EMPTY_TOTALS } from '../../../engine/digest/family-totals.js';
import type { AdminSession } from './admin-session.js';
import { answeredNodes } from './cluster-status.js';
import { type PageReader, compareReplicas, type ReplicaDigest } from './compare-replicas.js';
import { type DigestNodes, DigestReader, type RegionSnapshot } from './digest-reader.js';
import { walkRegions } from './walk-regions.js';

export interface DigestOptions {
  /** The wall time in milliseconds at which expiry is evaluated. Default: now. */
  readonly asOf?: number | undefined;
  readonly signal?: AbortSignal;
  /** Called with the bytes hashed so far, counting one replica of each region. */
  readonly onProgress?: (bytes: number) => void;
}

export interface NodeDigest extends ReplicaDigest {
  readonly region: number;
  readonly storeId: number;
  /** The address of the store. */
  readonly node: string;
}

export interface ClusterDigest {
  /** The digests cover the rows that have not expired at this wall time, in milliseconds. */
  readonly asOf: number;
  /**
   * False if a region took so long that it had to continue at a newer snapshot. Writes in flight at the start may count
   * either way.
   */
  readonly isOneSnapshot: boolean;
  /** The sum over one healthy replica of each region. Undefined if some region has no healthy replica. */
  readonly families: FamilyTotals | undefined;
  /** Grouped by region in the order of their ids, with the leader first. */
  readonly replicas: readonly NodeDigest[];
}

/** What the comparisons of all regions share. */
interface Comparison {
  readonly clock: Clock;
  readonly reader: DigestReader;
  /** The cluster time at which expiry is evaluated. */
  readonly clusterMs: number;
  /** Called with the bytes hashed since its last call. */
  readonly onBytes: (bytes: number) => void;
}

interface ComparedRegion extends Pick<ClusterDigest, 'replicas' | 'isOneSnapshot'> {
  readonly region: RegionStatus;
}

/** A snapshot is renewed at this age. That leaves time for one more page before the stores discard its versions. */
const SNAPSHOT_AGE_MS_MAX = 420_000;

/** @throws NokvError NOKV_DENIED if the nodes hide the bounds of regions; as `digestRegions`; the reason of `signal` */
export async function digestCluster(session: AdminSession, options: DigestOptions): Promise<ClusterDigest> {
  const { signal = new AbortController().signal } = options;
  const send: DigestNodes['send'] = (node, call, request) =>
    unlessAborted(session.send(node, call, request), signal).catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
  const { nodes } = await unlessAborted(session.clusterStatus(), signal);
  // The walk finds each region by the end of the previous one, so it cannot follow placeholders.
  if (answeredNodes(nodes).some(({ status }) => status.regions.some(hasHiddenBound))) {
    throw new NokvError('NOKV_DENIED', 'Cannot compare the replicas: the user has no grant of keys', {
      hint: 'Give the secret, or a user with the role admin',
    });
  }
  const reachable = answeredNodes(nodes).map(({ address }) => address);
  const silent = [...nodes.keys()].filter((address) => nodes.get(address) === undefined);
  return digestRegions(session.env.clock, { reachable, silent, send }, options);
}

/**
 * @throws NokvError NOKV_TIMEOUT if some keys have no leader; NOKV_CHANGED if `asOf` is older than the versions that
 * the stores keep; NOKV_EPOCH if the region of some key changes during each of several attempts
 */
export async function digestRegions(clock: Clock, nodes: DigestNodes, options: DigestOptions): Promise<ClusterDigest> {
  const reader = new DigestReader(clock, nodes);
  const snapshots = await walkRegions((key) => reader.snapshotOfKey(key));
  // Digest calls take cluster time. Converting it here gives every replica the same time, even one that has not
  // received the offset yet.
  const offsetMs = Math.max(0, ...snapshots.map(({ leader }) => leader.clock?.offsetMs ?? 0));
  const asOf = options.asOf ?? Math.max(clock.nowMs(), ...snapshots.map(({ at }) => at.timeMs - offsetMs));
  const clusterMs = Math.min(asOf + offsetMs, Number.MAX_SAFE_INTEGER);
  let bytes = 0;
  const onBytes = (more: number): void => options.onProgress?.((bytes += more));
  const unused = new Map(snapshots.map((one) => [nameOfStart(one.region.start), one]));
  const compared = await walkRegions(async (key) => {
    const first = unused.get(nameOfStart(key));
    unused.delete(nameOfStart(key));
    const snapshot = first ?? backdated(await reader.snapshotOfKey(key), snapshots);
    return compareRegion({ clock, reader, clusterMs, onBytes }, snapshot);
  });
  compared.sort((a, b) => a.region.regionId - b.region.regionId);
  return {
    asOf,
    isOneSnapshot: compared.every(({ isOneSnapshot }) => isOneSnapshot),
    families: totalsOf(compared),
    replicas: compared.flatMap(({ replicas }) => replicas),
  };
}

const nameOfStart = (key: Uint8Array | undefined): string => rowName(0, key ?? FIRST_KEY);

/** Makes the snapshot of a region that has changed read the same state as the first snapshots of its keys. */
function backdated(snapshot: RegionSnapshot, first: readonly RegionSnapshot[]): RegionSnapshot {
  const earlier = first.filter(({ region }) => overlaps(region, snapshot.region));
  return {
    ...snapshot,
    version: Math.max(...earlier.map(({ version }) => version)),
    takenMs: Math.min(...earlier.map(({ takenMs }) => takenMs)),
  };
}

/** @throws NokvError NOKV_EPOCH if the region is split or merged meanwhile, or loses a replica; as `digestRegions` */
async function compareRegion(
  { clock, reader, clusterMs, onBytes }: Comparison,
  first: RegionSnapshot,
): Promise<ComparedRegion> {
  const stores = replicasOf(first);
  let [snapshot, timeMs, regionBytes] = [first, clusterMs, 0];
  let isOneSnapshot = true;
  // Every page states the first epoch, so that the stores report a split or merge.
  const readers = stores.map((store): PageReader => (...page) => {
    const at = { version: snapshot.version, timeMs };
    return reader.page(store, first.region, snapshot.region.applied, at, ...page);
  });
  const onPage = async (bytes: number): Promise<void> => {
    onBytes(bytes - regionBytes);
    regionBytes = bytes;
    if (clock.monotonicMs() - snapshot.takenMs < SNAPSHOT_AGE_MS_MAX) return;
    snapshot = await reader.laterSnapshot(first);
    timeMs = Math.max(clusterMs, snapshot.at.timeMs);
    isOneSnapshot = false;
  };
  const includeWritesInFlight = async (): Promise<boolean> => {
    const later = await reader.laterSnapshot(first);
    if (later.at.version <= snapshot.at.version) return false;
    // The replicas must reach the later applied index. The version does not rise, so that no later write can hide a
    // difference.
    const version = Math.min(snapshot.version, later.at.version);
    snapshot = { ...later, version, takenMs: snapshot.takenMs };
    return true;
  };
  const results = await compareReplicas(readers, onPage, includeWritesInFlight);
  const replicas = stores.map((store, i) => ({ ...(results[i] as ReplicaDigest), ...store }));
  return { region: first.region, replicas, isOneSnapshot };
}

function totalsOf(compared: readonly ComparedRegion[]): FamilyTotals | undefined {
  let sum: FamilyTotals = EMPTY_TOTALS;
  for (const { replicas } of compared) {
    const healthy = replicas.find((one) => one.difference === undefined && one.problem === '');
    if (healthy === undefined) return undefined;
    sum = addFamilies(sum, healthy.families);
  }
  return sum;
}

/** Lists the replicas of a region, with the leader first. */
function replicasOf({ region, leader }: RegionSnapshot): readonly Pick<NodeDigest, 'region' | 'storeId' | 'node'>[] {
  const addresses = new Map(leader.stores.map((store) => [store.storeId, store.address]));
  const ids = region.members.map(({ storeId }) => storeId).sort((a, b) => a - b);
  return [leader.storeId, ...ids.filter((id) => id !== leader.storeId)].map((storeId) => {
    const node = addresses.get(storeId) ?? `store ${storeId}`;
    return { region: region.regionId, storeId, node };
  });
}
