/**
 * Computes and compares the digests of all replicas of a cluster, for `nokv regions verify`. Each region is read at a snapshot that
 * includes every acknowledged write. Each store hashes its own rows, so no rows cross the network.
 *
 * The regions are found by walking the key space, so that each key is covered exactly once. A list of the reported regions would omit a
 * region whose stores do not answer, and would include regions that a merge or a recovery has replaced.
 *
 * Stores keep old versions for the history window. A region that takes longer continues at a newer snapshot. Its replicas are still
 * comparable, because all of them read each page at the same snapshot, but the digests no longer describe one state of the data.
 */
import { unlessAborted } from '../../base/time/aborted.js';
import type { Clock } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { compareStarts } from '../../base/key-range.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { Poller } from '../../base/time/poll.js';
import { addFamilies, type FamilyTotals, EMPTY_TOTALS } from '../../engine/digest/family-totals.js';
import { COLLECTION_FAMILIES } from '../../engine/key.js';
import { timestampOf } from '../../base/time/timestamp.js';
import type { Call, RpcResponse } from '../../rpc/messages/calls.js';
import type { ReadSnapshot } from '../../rpc/messages/kv.js';
import type { NodeStatus, RegionStatus } from '../../rpc/messages/status.js';
import type { AdminSession, RequestOptions } from './admin-session.js';
import { answeredNodes, ClusterStatus, type ObservedReplica } from './cluster-status.js';
import { type PageReader, compareReplicas, type ReplicaDigest } from './compare-replicas.js';
import { NO_ROWS } from '../../engine/digest/row-digest.js';
import { EMPTY_GET } from './probe.js';

export interface DigestOptions {
  /** The wall time in milliseconds at which expiry is evaluated. Default: now. */
  readonly asOf?: number | undefined;
  readonly signal?: AbortSignal;
  /** Called with the bytes hashed so far, counting one replica of each region. */
  readonly onProgress?: (bytes: number) => void;
}

export interface DigestNodes {
  /** The nodes that answered when the comparison began. */
  readonly reachable: readonly string[];
  /** The known nodes that did not answer at that time. */
  readonly silent: readonly string[];
  /** Returns undefined if the node does not answer. */
  send(node: string, call: Call, options?: RequestOptions): Promise<RpcResponse | undefined>;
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
  /** False if a region took so long that it had to continue at a newer snapshot. Writes in flight at the start may count either way. */
  readonly isOneMoment: boolean;
  /** The sum over one healthy replica of each region. Undefined if some region has no healthy replica. */
  readonly families: FamilyTotals | undefined;
  /** Grouped by region in the order of their ids, with the leader first. */
  readonly replicas: readonly NodeDigest[];
}

/** A read snapshot of one region, with the status of the leader that provided it. */
interface RegionSnapshot {
  readonly at: ReadSnapshot;
  /** When it was taken, on the monotonic clock. */
  readonly takenMs: number;
  readonly region: RegionStatus;
  readonly leader: NodeStatus;
}

/** A split or merge invalidates the comparison, which then starts over, up to this many times in all. */
const ATTEMPTS = 10;
/** How long to wait for an election, or for a replica that lags or restarts. */
const WAIT_MS = 30_000;
const POLL_MS = 100;
/** A snapshot is renewed at this age. That leaves time for one more page before the stores discard its versions. */
const SNAPSHOT_AGE_MS_MAX = 420_000;
const NO_ANSWER = { code: 'NOKV_UNHEALTHY', message: 'does not answer', hint: '' } as const;

/** @throws as `digestRegions`; the reason of `signal` */
export async function digestCluster(
  session: AdminSession,
  options: DigestOptions,
): Promise<ClusterDigest> {
  const { signal = new AbortController().signal } = options;
  const send: DigestNodes['send'] = (node, call, request) =>
    unlessAborted(session.send(node, call, request), signal).catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
  for (let attempt = 1; ; attempt++) {
    const { nodes } = await unlessAborted(session.clusterStatus(), signal);
    const reachable = answeredNodes(nodes).map(({ address }) => address);
    const silent = [...nodes.keys()].filter((address) => nodes.get(address) === undefined);
    try {
      return await digestRegions(session.env.clock, { reachable, silent, send }, options);
    } catch (error) {
      if (attempt === ATTEMPTS || !hasCode(error, 'NOKV_EPOCH')) throw error;
    }
  }
}

/**
 * @throws NokvError NOKV_TIMEOUT if some keys have no leader; NOKV_CHANGED if `asOf` is older than the versions that the stores keep;
 * NOKV_EPOCH if a region was split or merged meanwhile
 */
export async function digestRegions(
  clock: Clock,
  nodes: DigestNodes,
  options: DigestOptions,
): Promise<ClusterDigest> {
  const reader = new RegionReader(clock, nodes);
  const snapshots = await reader.snapshotsOfAllKeys();
  // Digest calls take cluster time. Converting it here gives every replica the same time, even one that has not received the offset yet.
  const offsetMs = Math.max(0, ...snapshots.map(({ leader }) => leader.clock?.offsetMs ?? 0));
  const asOf =
    options.asOf ?? Math.max(clock.nowMs(), ...snapshots.map(({ at }) => at.timeMs - offsetMs));
  const clusterMs = Math.min(asOf + offsetMs, Number.MAX_SAFE_INTEGER);
  const replicas: NodeDigest[] = [];
  let isOneMoment = true;
  let earlierBytes = 0;
  for (const first of snapshots) {
    const stores = replicasOf(first);
    let [snapshot, timeMs, regionBytes] = [first, clusterMs, 0];
    let version = versionOf(first.at);
    // Every page states the first epoch, so that the stores report a split or merge.
    const readers = stores.map(
      ({ node }): PageReader =>
        (...page) =>
          reader.page(node, first.region, snapshot.region.applied, { version, timeMs }, ...page),
    );
    const onPage = async (bytes: number): Promise<void> => {
      regionBytes = bytes;
      options.onProgress?.(earlierBytes + bytes);
      if (clock.monotonicMs() - snapshot.takenMs < SNAPSHOT_AGE_MS_MAX) return;
      snapshot = await reader.laterSnapshot(first);
      version = versionOf(snapshot.at);
      timeMs = Math.max(clusterMs, snapshot.at.timeMs);
      isOneMoment = false;
    };
    const includeWritesInFlight = async (): Promise<boolean> => {
      const later = await reader.laterSnapshot(first);
      if (later.at.version <= snapshot.at.version) return false;
      // The replicas must reach the later applied index. The version does not rise, so that no later write can hide a difference.
      version = Math.min(version, later.at.version);
      snapshot = { ...later, takenMs: snapshot.takenMs };
      return true;
    };
    const results = await compareReplicas(readers, onPage, includeWritesInFlight);
    earlierBytes += regionBytes;
    for (const [i, store] of stores.entries()) {
      replicas.push({ ...(results[i] as ReplicaDigest), ...store });
    }
  }
  return { asOf, isOneMoment, families: totalsOf(replicas), replicas };
}

/**
 * Returns the version at which the replicas are read. Migrated rows keep the versions of the embedded database, and some of those exceed
 * the version of a snapshot until the region has written. The read therefore uses the highest version below the snapshot's time. A write in
 * flight can get a lower version than that, and the replicas apply it at different times, so a difference has to be confirmed.
 */
function versionOf({ version, timeMs }: ReadSnapshot): number {
  return Math.max(version, timestampOf(timeMs) - 1);
}

function totalsOf(replicas: readonly NodeDigest[]): FamilyTotals | undefined {
  let sum: FamilyTotals = EMPTY_TOTALS;
  for (const region of new Set(replicas.map((one) => one.region))) {
    const healthy = replicas.find(
      (one) => one.region === region && one.difference === undefined && one.problem === '',
    );
    if (healthy === undefined) return undefined;
    sum = addFamilies(sum, healthy.families);
  }
  return sum;
}

const regionsChanged = (): NokvError =>
  new NokvError('NOKV_EPOCH', 'Cannot compare: regions were split or merged meanwhile');

/** `regionId` is the region that contains the key, or undefined if no store reports one. */
function noLeader(key: Uint8Array | undefined, regionId: number | undefined): NokvError {
  if (regionId !== undefined) {
    return new NokvError('NOKV_TIMEOUT', `Cannot compare: no store leads region ${regionId}`, {
      hint: 'Check the region with nokv regions',
    });
  }
  const keys = key === undefined ? 'the first keys' : `the keys from ${readableKey(key)}`;
  return new NokvError('NOKV_TIMEOUT', `Cannot compare: no store that answers has ${keys}`, {
    hint: 'Start the stores that are down',
  });
}

/** Lists the replicas of a region, with the leader first. */
function replicasOf({
  region,
  leader,
}: RegionSnapshot): readonly Pick<NodeDigest, 'region' | 'storeId' | 'node'>[] {
  const addresses = new Map(leader.stores.map((store) => [store.storeId, store.address]));
  const ids = region.members.map(({ storeId }) => storeId).sort((a, b) => a - b);
  return [leader.storeId, ...ids.filter((id) => id !== leader.storeId)].map((storeId) => {
    const node = addresses.get(storeId) ?? `store ${storeId}`;
    return { region: region.regionId, storeId, node };
  });
}

/** Takes snapshots from leaders, and reads digest pages from replicas. */
class RegionReader {
  readonly #clock: Clock;
  readonly #nodes: DigestNodes;
  /** The nodes that have answered at some time. The comparison waits for a restart of these nodes only. */
  readonly #reachable: Set<string>;
  /** Reused for all regions, and fetched again when it names the wrong leader. */
  #cluster: ClusterStatus | undefined = undefined;

  constructor(clock: Clock, nodes: DigestNodes) {
    this.#clock = clock;
    this.#nodes = nodes;
    this.#reachable = new Set(nodes.reachable);
  }

  /**
   * Takes a snapshot of every region, and returns them in the order of the region ids.
   * @throws NokvError NOKV_TIMEOUT if some keys have no leader; NOKV_EPOCH if a merge makes two snapshots overlap
   */
  async snapshotsOfAllKeys(): Promise<RegionSnapshot[]> {
    const snapshots: RegionSnapshot[] = [];
    let start: Uint8Array | undefined;
    do {
      const snapshot = await this.#snapshotOfKey(start);
      // A region that starts before this key overlaps the previous snapshot.
      if (compareStarts(snapshot.region.start, start) !== 0) throw regionsChanged();
      snapshots.push(snapshot);
      start = snapshot.region.end;
    } while (start !== undefined);
    return snapshots.sort((a, b) => a.region.regionId - b.region.regionId);
  }

  /** @throws NokvError NOKV_TIMEOUT if the region has no leader; NOKV_EPOCH if it has been split or merged */
  async laterSnapshot({ region }: RegionSnapshot): Promise<RegionSnapshot> {
    const later = await this.#snapshotOfKey(region.start);
    // Splits, merges and recoveries raise the epoch version of every key that they move.
    if (later.region.rangeVersion !== region.rangeVersion) throw regionsChanged();
    return later;
  }

  /** Takes a snapshot of the region that contains a key. An undefined key stands for the start of the key space. */
  async #snapshotOfKey(key: Uint8Array | undefined): Promise<RegionSnapshot> {
    let regionId: number | undefined;
    for (const poller = this.#poller(); !poller.isOver; await poller.sleep()) {
      const isCached = this.#cluster !== undefined;
      this.#cluster ??= await this.#clusterStatus();
      regionId = this.#cluster.regionOfKey(key);
      const leader = this.#cluster.leaderOfKey(key);
      const snapshot = leader && (await this.#snapshotFrom(leader));
      if (snapshot !== undefined) return snapshot;
      this.#cluster = undefined;
      // A request to a silent node may take a whole timeout, so silent nodes are probed only after fresh statuses have failed.
      if (!isCached) await this.#probeSilentNodes();
    }
    throw noLeader(key, regionId);
  }

  async #snapshotFrom({ node, status }: ObservedReplica): Promise<RegionSnapshot | undefined> {
    const { regionId, rangeVersion } = status;
    const takenMs = this.#clock.monotonicMs();
    const response = await this.#nodes.send(node, EMPTY_GET, { regionId });
    if (response?.result?.kind !== 'get') return undefined;
    // The status is fetched after the read, so its applied index covers every write in the snapshot.
    const leader = await this.#nodeStatus(node);
    const region = leader?.regions.find((one) => one.regionId === regionId);
    // With another epoch version, the region may have lost the wanted key, or gained keys that the snapshot does not cover.
    if (leader === undefined || region?.rangeVersion !== rangeVersion) return undefined;
    const isSameLeader = region.role === 'leader' && region.term === response.term;
    return isSameLeader ? { at: response.result.at, takenMs, region, leader } : undefined;
  }

  async #probeSilentNodes(): Promise<void> {
    const silent = this.#nodes.silent.filter((node) => !this.#reachable.has(node));
    const statuses = await Promise.all(silent.map((node) => this.#nodeStatus(node)));
    for (const [i, node] of silent.entries())
      if (statuses[i] !== undefined) this.#reachable.add(node);
  }

  async #clusterStatus(): Promise<ClusterStatus> {
    const statuses = new Map<string, NodeStatus | undefined>();
    for (const node of this.#reachable) statuses.set(node, await this.#nodeStatus(node));
    return new ClusterStatus(statuses);
  }

  async #nodeStatus(node: string): Promise<NodeStatus | undefined> {
    const response = await this.#nodes.send(node, { kind: 'status' });
    return response?.result?.kind === 'status' ? response.result.status : undefined;
  }

  /** Reads one page from a replica, and waits if the replica lags or restarts. `timeMs` is the cluster time for expiry. */
  async page(
    node: string,
    { regionId, rangeVersion }: RegionStatus,
    applied: number,
    { version, timeMs }: Pick<ReadSnapshot, 'version' | 'timeMs'>,
    ...[family, { start, end }, rowsMax]: Parameters<PageReader>
  ): ReturnType<PageReader> {
    const at = { version, timeMs, regionId: 0 };
    const call = { kind: 'digest', family, start, end, rowsMax, applied, at } as const;
    let response: RpcResponse | undefined;
    for (const poller = this.#poller(); this.#reachable.has(node); await poller.sleep()) {
      response = await this.#nodes.send(node, call, { regionId, rangeVersion });
      if (response?.result?.kind === 'digest') return response.result;
      if (response?.outcome === 'done' || response?.failure?.isRetryable === false) break;
      if (poller.isOver) break;
    }
    const { code, message, hint } = response?.failure ?? NO_ANSWER;
    // A store of release 880dfc0 refuses the families that it does not know. It has no rows in them.
    if (code === 'NOKV_INVALID' && COLLECTION_FAMILIES.includes(family))
      return { totals: NO_ROWS, next: undefined };
    throw new NokvError(code, message, { hint });
  }

  #poller(): Poller {
    return new Poller(this.#clock, { timeoutMs: WAIT_MS, delayMs: POLL_MS });
  }
}
