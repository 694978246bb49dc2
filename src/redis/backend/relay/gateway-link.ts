/** Implements ClusterLink on the connections of a gateway's cluster client. */

import type { Clock, Env } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { isWildcard } from '../../../cluster/rpc/address.js';
import type { Condition, RowOperation, ScanResult } from '../../../cluster/rpc/messages/kv.js';
import type { RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { observedRegions } from '../../../library/client/admin/cluster-status.js';
import { ClusterCalls, resultOf } from '../../../library/client/cluster-calls.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import { CallQueue } from '../../../library/client/routing/call-queue.js';
import type { Nodes } from '../../../library/client/routing/nodes.js';
import { watchName } from '../../backend.js';
import type { ClusterLink, ListedRow, ReplicaCounts, Replication, SharedRows } from '../../group/cluster-link.js';
import { isLoopback } from '../../group/loopback.js';

/** This outlasts an election. */
const URGENT_TIMEOUT_MS = 2000;
/** With more regions than this, `canServe` probes an evenly spread sample. */
const PROBES_MAX = 256;

const PAGE_ROWS = 1000;
const PAGE_BYTES = 4 * MIB;
const family = FAMILY_REPLICATED_SYSTEM;

const keyOf = (name: string): Buffer => Buffer.from(`redis/${name}`, 'latin1');

/** A leader answers a get without keys after a quorum has confirmed its leadership. */
const PROBE = {
  kind: 'get',
  family: FAMILY_DEFAULT,
  keys: [],
  bytesMax: 0,
  at: undefined,
} as const;

/** For this long, the peers of the regions are assumed to be unchanged. */
const PEERS_MS = 2000;
/** A node that has not sent its status by then is left out. */
const STATUS_MS = 500;

export class GatewayLink implements ClusterLink {
  readonly hostName: string;
  readonly rows: SharedRows;
  readonly urgentRows: SharedRows;
  readonly replicas: ReplicaCounts;
  readonly #cluster: ReachedCluster;
  /** A queue of its own keeps an overloaded gateway from being taken for a dead one. */
  readonly #queue: CallQueue;

  /** The link has nothing to close: its calls end by their timeout when the caller closes `cluster`. */
  constructor(env: Env, cluster: ReachedCluster) {
    this.hostName = env.host.name;
    this.#cluster = cluster;
    this.#queue = new CallQueue(env, URGENT_TIMEOUT_MS);
    this.#queue.attach(cluster.nodes);
    this.replicas = new ClusterReplicaCounts(cluster.nodes, env.clock);
    this.rows = new InternalRows(cluster.calls);
    this.urgentRows = new InternalRows(new ClusterCalls(env, this.#queue, cluster.nodes));
  }

  canServe(): Promise<boolean> {
    const { list } = this.#cluster.nodes.routes;
    const stride = Math.ceil(list.length / PROBES_MAX);
    const probes = list
      .filter((_route, i) => i % stride === 0)
      .map(({ regionId }) => this.#queue.run(this.#queue.begin('read'), PROBE, 0, regionId));
    return Promise.any(probes).then(
      () => true,
      () => false,
    );
  }

  /** A listener on all interfaces is reached at the address from which this process connects to the nodes. */
  publicAddressOf(listener: string): string | undefined {
    const { addresses, localAddresses } = this.#cluster.nodes;
    const port = listener.slice(listener.lastIndexOf(':'));
    const candidates = isWildcard(listener)
      ? localAddresses.map((local) => local.slice(0, local.lastIndexOf(':')) + port)
      : [listener];
    const remote = candidates.find((address) => !isLoopback(address));
    return remote ?? (addresses.every(isLoopback) ? candidates[0] : undefined);
  }
}

/** Implements SharedRows. A row's key is `redis/` followed by its name, in the internal column family. */
export class InternalRows implements SharedRows {
  readonly #calls: ClusterCalls;

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  async get(names: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const found: (Uint8Array | undefined)[] = [];
    while (found.length < names.length) {
      const keys = names.slice(found.length).map(keyOf);
      const call = { kind: 'get', family, keys, bytesMax: PAGE_BYTES, at: undefined } as const;
      const { values } = resultOf('get', await this.#calls.run('read', call, 0));
      for (const row of values) found.push(row && Buffer.from(row.value));
    }
    return found;
  }

  async put(name: string, value: Uint8Array, ttlMs: number): Promise<void> {
    const put = { type: 'put', family, key: keyOf(name), value, ttlMs, expiresAt: 0 } as const;
    await this.#write([], [put], value.length);
  }

  replace(name: string, before: Uint8Array | undefined, value: Uint8Array): Promise<boolean> {
    const key = keyOf(name);
    const put = { type: 'put', family, key, value, ttlMs: 0, expiresAt: 0 } as const;
    return this.#write([{ family, key, value: before }], [put], value.length);
  }

  async list(prefix: string): Promise<ListedRow[]> {
    const { rows, nowMs } = await this.#scan(prefix, false);
    const { length } = keyOf(prefix);
    return rows.map(({ key, value, expiresAt }) => {
      const leftMs = expiresAt === 0 ? Infinity : expiresAt - nowMs;
      return { name: watchName(key).slice(length), value: Buffer.from(value), leftMs };
    });
  }

  async clear(prefix: string): Promise<void> {
    for (;;) {
      const { rows, isEnd } = await this.#scan(prefix, true);
      const deletes = rows.map(({ key }) => ({ type: 'del', family, key }) as const);
      if (deletes.length > 0) await this.#write([], deletes, 0);
      if (isEnd) return;
    }
  }

  async #scan(prefix: string, isKeysOnly: boolean): Promise<ScanResult> {
    const range = { family, ...keyRangeOf({ prefix: keyOf(prefix) }), isReverse: false };
    const limits = { rowsMax: PAGE_ROWS, bytesMax: PAGE_BYTES, isKeysOnly, at: undefined };
    return resultOf('scan', await this.#calls.run('read', { kind: 'scan', ...range, ...limits }, 0));
  }

  async #write(conditions: readonly Condition[], operations: readonly RowOperation[], bytes: number): Promise<boolean> {
    const result = await this.#calls.run('write', { kind: 'write', conditions, operations }, bytes);
    return resultOf('write', result).unmet < 0;
  }
}

/**
 * Counts the replicas that hold the acknowledged writes, for WAIT. As in Redis, the leader's own copy does not count. A
 * gateway does not track which regions a client has written, so each count is the minimum over all regions.
 */
class ClusterReplicaCounts implements ReplicaCounts {
  readonly #nodes: Nodes;
  readonly #clock: Clock;
  #guaranteed = 0;
  #countedMs = -Infinity;
  /** Settles when the last survey that was started or queued has ended. */
  #last: Promise<unknown> = Promise.resolve();
  #queued: Promise<readonly RegionStatus[]> | undefined;

  constructor(nodes: Nodes, clock: Clock) {
    this.#nodes = nodes;
    this.#clock = clock;
  }

  guaranteed(): number | Promise<number> {
    if (this.#clock.monotonicMs() - this.#countedMs < PEERS_MS) return this.#guaranteed;
    return this.#survey().then(() => this.#guaranteed);
  }

  track(): () => Promise<Replication> {
    /**
     * The commit index of each region when its leader was first seen, which covers all writes that were acknowledged
     * before.
     */
    const goals = new Map<number, number>();
    const replicasOf = (region: RegionStatus): number => {
      const { regionId, role, committed, progress, leaderStore } = region;
      if (role !== 'leader') return guaranteedIn(region);
      const goal = goals.getOrInsert(regionId, committed);
      const holders = progress.filter((one) => one.storeId !== leaderStore && one.match >= goal);
      return Math.max(holders.length, guaranteedIn(region));
    };
    return async () => {
      const regions = await this.#survey();
      return {
        replicas: least(regions.map(replicasOf)) ?? this.#guaranteed,
        replicasMax: least(regions.map(({ members }) => members.length - 1)) ?? Infinity,
      };
    };
  }

  /**
   * Returns the best status of each region, from requests that are sent after this call. Concurrent callers share them.
   */
  #survey(): Promise<readonly RegionStatus[]> {
    this.#last = this.#queued ??= this.#last.then(async () => {
      this.#queued = undefined;
      // PD only repeats what the stores have reported some time ago.
      const statuses = (await this.#nodes.statuses(STATUS_MS)).filter((one) => !isPdStore(one.storeId));
      const regions = observedRegions(new Map(statuses.map((one) => [`${one.storeId}`, one])))
        .map(({ best }) => best.status)
        .filter(({ members }) => members.length > 0);
      if (regions.length === 0) return regions;
      this.#guaranteed = least(regions.map(guaranteedIn)) ?? 0;
      this.#countedMs = this.#clock.monotonicMs();
      return regions;
    });
    return this.#queued;
  }
}

/**
 * An even number of voters is rounded down, because it may be the union of two configurations with a smaller quorum
 * each.
 */
function guaranteedIn({ members }: RegionStatus): number {
  return Math.max(0, Math.floor((members.filter(({ role }) => role === 'voter').length - 1) / 2));
}

function least(numbers: readonly number[]): number | undefined {
  return numbers.length === 0 ? undefined : numbers.reduce((a, b) => Math.min(a, b));
}
