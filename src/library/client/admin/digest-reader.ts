/**
 * The requests of `nokv regions verify` (digest-regions.ts): snapshots from the leaders, and digest pages from the
 * replicas. The reader waits for elections and restarts, and follows replicas to stores that have joined meanwhile.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import { Poller } from '../../../base/time/poll.js';
import { timestampOf } from '../../../base/time/timestamp.js';
import type { Call, RpcResponse } from '../../../cluster/rpc/messages/calls.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import type { NodeStatus, RegionStatus } from '../../../cluster/rpc/messages/status.js';
import type { RequestOptions } from './admin-session.js';
import { ClusterStatus, type ObservedReplica } from './cluster-status.js';
import type { PageReader } from './compare-replicas.js';
import { EMPTY_GET } from './probe.js';
import { regionChanged } from './walk-regions.js';

export interface DigestNodes {
  /** The nodes that answered when the comparison began. */
  readonly reachable: readonly string[];
  /** The known nodes that did not answer at that time. */
  readonly silent: readonly string[];
  /** Returns undefined if the node does not answer. */
  send(node: string, call: Call, options?: RequestOptions): Promise<RpcResponse | undefined>;
}

/** A read snapshot of one region, with the status of the leader that provided it. */
export interface RegionSnapshot {
  readonly at: ReadSnapshot;
  /** The version at which the replicas are read. */
  readonly version: number;
  /** When it was taken, on the monotonic clock. */
  readonly takenMs: number;
  readonly region: RegionStatus;
  readonly leader: NodeStatus;
}

/** How long to wait for an election, or for a replica that lags or restarts. */
const WAIT_MS = 30_000;
const POLL_MS = 100;
/** While a replica fails, the statuses are fetched at this interval, to learn whether it has moved. */
const STATUS_AGE_MS_MAX = 1_000;
const NO_ANSWER = { code: 'NOKV_UNHEALTHY', message: 'does not answer', hint: '' } as const;

/**
 * Returns the version at which the replicas are read. Migrated rows keep the versions of the embedded database, and
 * some of those exceed the version of a snapshot until the region has written. The read therefore uses the highest
 * version below the snapshot's time. A write in flight can get a lower version than that, and the replicas apply it at
 * different times, so a difference has to be confirmed.
 */
function versionOf({ version, timeMs }: ReadSnapshot): number {
  return Math.max(version, timestampOf(timeMs) - 1);
}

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

const hasPeerOn = ({ members }: RegionStatus, storeId: number): boolean =>
  members.some((peer) => peer.storeId === storeId);

/** Takes snapshots from leaders, and reads digest pages from replicas. */
export class DigestReader {
  readonly #clock: Clock;
  readonly #nodes: DigestNodes;
  /** The nodes that have answered at some time. The comparison waits for a restart of these nodes only. */
  readonly #reachable: Set<string>;
  /** The other nodes that have been asked. */
  readonly #silent: Set<string>;
  /** Reused for all regions, and fetched again when it names the wrong leader. */
  #cluster: ClusterStatus | undefined = undefined;
  /** When the statuses were last fetched, on the monotonic clock. */
  #clusterMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, nodes: DigestNodes) {
    this.#clock = clock;
    this.#nodes = nodes;
    this.#reachable = new Set(nodes.reachable);
    this.#silent = new Set(nodes.silent);
  }

  /** @throws NokvError NOKV_TIMEOUT if the region has no leader; NOKV_EPOCH if it has been split or merged */
  async laterSnapshot({ region }: RegionSnapshot): Promise<RegionSnapshot> {
    const later = await this.snapshotOfKey(region.start);
    // Splits, merges and recoveries raise the epoch version of every key that they move.
    if (later.region.rangeVersion !== region.rangeVersion) throw regionChanged();
    return later;
  }

  /**
   * Takes a snapshot of the region that contains a key. An undefined key stands for the start of the key space.
   * @throws NokvError NOKV_TIMEOUT if the key has no leader
   */
  async snapshotOfKey(key: Uint8Array | undefined): Promise<RegionSnapshot> {
    let regionId: number | undefined;
    for (const poller = this.#poller(); !poller.isOver; await poller.sleep()) {
      const isCached = this.#cluster !== undefined;
      this.#cluster ??= await this.#clusterStatus();
      regionId = this.#cluster.regionOfKey(key);
      const leader = this.#cluster.leaderOfKey(key);
      const snapshot = leader && (await this.#snapshotFrom(leader));
      if (snapshot !== undefined) return snapshot;
      this.#cluster = undefined;
      // A request to a silent node may take a whole timeout, so silent nodes are probed only after fresh statuses have
      // failed.
      if (!isCached) await this.#probe([...this.#silent]);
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
    // With another epoch version, the region may have lost the wanted key, or gained keys that the snapshot does not
    // cover.
    if (leader === undefined || region?.rangeVersion !== rangeVersion) return undefined;
    const isSameLeader = region.role === 'leader' && region.term === response.term;
    if (!isSameLeader) return undefined;
    await this.#probeNewStores(leader, [region]);
    const { at } = response.result;
    return { at, version: versionOf(at), takenMs, region, leader };
  }

  async #probe(nodes: readonly string[]): Promise<void> {
    const statuses = await Promise.all(nodes.map((node) => this.#nodeStatus(node)));
    for (const [i, node] of nodes.entries()) {
      this.#silent.delete(node);
      (statuses[i] === undefined ? this.#silent : this.#reachable).add(node);
    }
  }

  /** Probes the stores of these regions that have joined the cluster since the comparison began. */
  #probeNewStores({ stores }: NodeStatus, regions: readonly RegionStatus[]): Promise<void> {
    const added = stores
      .filter(({ address }) => !this.#reachable.has(address) && !this.#silent.has(address))
      .filter(({ storeId }) => regions.some((region) => hasPeerOn(region, storeId)));
    return this.#probe(added.map(({ address }) => address));
  }

  async #clusterStatus(): Promise<ClusterStatus> {
    const statuses = new Map<string, NodeStatus | undefined>();
    // The loop also visits the nodes that it adds.
    for (const node of this.#reachable) {
      const status = await this.#nodeStatus(node);
      statuses.set(node, status);
      if (status !== undefined) await this.#probeNewStores(status, status.regions);
    }
    this.#clusterMs = this.#clock.monotonicMs();
    return new ClusterStatus(statuses);
  }

  /**
   * Checks that a replica which has failed is still a peer of its region, by statuses that are younger than `ageMs`.
   * Only a later epoch at the leader proves the contrary. @throws NokvError NOKV_EPOCH
   */
  async #mustBePeer(storeId: number, region: RegionStatus, ageMs: number): Promise<void> {
    if (this.#cluster === undefined || this.#clock.monotonicMs() - this.#clusterMs >= ageMs) {
      this.#cluster = await this.#clusterStatus();
    }
    const now = this.#cluster.leaderOfKey(region.start)?.status;
    if (now === undefined || now.rangeVersion < region.rangeVersion) return;
    const hasLeft = now.memberVersion > region.memberVersion && !hasPeerOn(now, storeId);
    if (hasLeft || now.rangeVersion > region.rangeVersion) throw regionChanged();
  }

  async #nodeStatus(node: string): Promise<NodeStatus | undefined> {
    const response = await this.#nodes.send(node, { kind: 'status' });
    return response?.result?.kind === 'status' ? response.result.status : undefined;
  }

  /**
   * Reads one page from a replica, and waits if the replica lags or restarts. `timeMs` is the cluster time for expiry.
   * @throws NokvError NOKV_EPOCH if the region has been split or merged, or the replica has moved; the failure of the
   * replica
   */
  async page(
    { node, storeId }: { readonly node: string; readonly storeId: number },
    region: RegionStatus,
    applied: number,
    { version, timeMs }: Pick<ReadSnapshot, 'version' | 'timeMs'>,
    ...[family, { start, end }, rowsMax]: Parameters<PageReader>
  ): ReturnType<PageReader> {
    const { regionId, rangeVersion } = region;
    const at = { version, timeMs, regionId: 0 };
    const call = { kind: 'digest', family, start, end, rowsMax, applied, at } as const;
    let response: RpcResponse | undefined;
    for (const poller = this.#poller(); this.#reachable.has(node); await poller.sleep()) {
      response = await this.#nodes.send(node, call, { regionId, rangeVersion });
      if (response?.result?.kind === 'digest') return response.result;
      if (response?.outcome === 'done' || response?.failure?.isRetryable === false) break;
      if (poller.isOver) break;
      await this.#mustBePeer(storeId, region, STATUS_AGE_MS_MAX);
    }
    const { code, message, hint } = response?.failure ?? NO_ANSWER;
    // A store that has never answered fails in each of its regions at once, so those regions share the statuses.
    await this.#mustBePeer(storeId, region, this.#reachable.has(node) ? 0 : STATUS_AGE_MS_MAX);
    throw new NokvError(code, message, { hint });
  }

  #poller(): Poller {
    return new Poller(this.#clock, { timeoutMs: WAIT_MS, delayMs: POLL_MS });
  }
}
