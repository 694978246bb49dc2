/**
 * Region split. The parent region keeps the keys below the split key, and a new region takes the rest. No row moves,
 * because all replicas of a store share one engine.
 *
 * 1. Trigger. In a cluster with PD, each store periodically checks the regions that it leads, and splits those that are
 *    too large or too busy (`AutoSplitter`). For `nokv regions split`, the client's admin code performs steps 2 and 3
 *    instead and sends a `split` request.
 * 2. The leader gets the id of the new region from PD, which never gives out an id twice.
 * 3. The leader sends `join` to every store of the parent. Each store draws the peer id of its future replica and
 *    persists an uninitialized replica, so all of these stores must be up. No other store takes part.
 * 4. The leader checks the request and proposes the split entry (`proposeSplit`). It proposes nothing else until that
 *    entry is applied or lost.
 * 5. Every replica applies the entry: region/split.ts computes the metadata of both regions, and the applier writes
 *    them in one batch. The store then starts the new replica, which campaigns at once on the store that leads the
 *    parent.
 *
 * If step 3 or 4 fails, the leader sends `forget`, and the stores destroy the uninitialized replicas. A store that gets
 * neither the split entry nor `forget` destroys its replica when the parent's epoch version has advanced, because the
 * split can then never be applied. After a minute it asks the leader to advance that version; merge.ts implements this
 * together with the rollback of merges.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { Env, Timer } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { containsKey, FIRST_KEY } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { JoinCall, SplitCall } from '../../rpc/messages/admin.js';
import type { Call, Request, RpcResponse } from '../../rpc/messages/calls.js';
import type { Pd } from '../../rpc/messages/pd.js';
import type { NodeStatus } from '../../rpc/messages/status.js';
import type { Peer } from '../peer.js';
import { assignsOwnTimestamps, type RegionDependency } from '../region/metadata.js';
import { chooseSplitKey, OVERLOAD_MAX } from '../region/split-key.js';
import type { Regions } from '../regions.js';
import { NOT_LEADER, refused, type Reply } from '../responses.js';

/**
 * The default size above which a region is split. Sending a Raft snapshot of a region should take seconds, not minutes.
 */
export const REGION_BYTES = 96 * MIB;
/**
 * The default load above which a region is split, in rows read and written per second. It is high, as commits across
 * regions cost more.
 */
export const REGION_ROWS = 20_000;
const CHECK_MS = 10_000;
/**
 * The most splits after one check. Many regions can be too large at once, for example when an upgrade has corrected
 * their sizes, and each split holds up the writes of its region and starts an election.
 */
export const SPLITS_PER_CHECK = 8;
/** A region is split for its load only if this many consecutive checks find it busy. */
const BUSY_CHECKS = 3;
/** How long the leader waits for the response of a store. */
const RESPONSE_MS = 3_000;

export interface AutoSplitterHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'simulation'>;
  readonly storeId: number;
  readonly store: { readonly clusterId: string; readonly peers: Iterable<Peer> };
  readonly db: Pick<ClusterDb, 'sizes'>;
  readonly pd: Pick<Pd, 'ids'>;
  /** True for this store, and for another store to which it has a connection. */
  readonly isReachable: (storeId: number) => boolean;
  /** Sends a request to a store, which may be this one. Rejects if no response arrives in time. */
  readonly call: (storeId: number, request: Request) => Promise<RpcResponse>;
  /** The size above which a region is split. */
  readonly regionBytes: number;
  /** The load, in rows per second, above which a region is split. Infinity disables splits by load. */
  readonly regionRows: number;
}

/** A split that a check has found necessary. It is valid only for the region's epoch at the time of the check. */
interface PlannedSplit {
  readonly regionId: number;
  readonly epochVersion: number;
  readonly storeIds: readonly number[];
  readonly key: Uint8Array;
  /** The size or load of the region, divided by its limit. */
  readonly overload: number;
}

/** Splits the regions that this store leads, one at a time. region/split-key.ts chooses the keys. */
export class AutoSplitter {
  readonly #host: AutoSplitterHost;
  #timer: Timer | undefined;
  #isClosed = false;
  /** The number of consecutive checks that found a region busy, by region id. */
  #busyChecks: ReadonlyMap<number, number> = new Map();

  /** Starts the periodic checks, which run until `close`. */
  constructor(host: AutoSplitterHost) {
    this.#host = host;
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    const { clock, simulation } = this.#host.env;
    this.#timer = clock.setTimer(simulation?.knob('splitCheckMs', CHECK_MS) ?? CHECK_MS, () => {
      void this.#check().finally(() => {
        if (!this.#isClosed) this.#scheduleCheck();
      });
    });
  }

  async #check(): Promise<void> {
    let left = SPLITS_PER_CHECK;
    for (const planned of this.#plan()) {
      if (this.#isClosed || left === 0) return;
      try {
        await this.#split(planned);
        left--;
      } catch (error) {
        // A later check tries again. The remaining regions may live on other stores, so they can still succeed.
        const fields = { region: planned.regionId, message: String(error) };
        this.#host.env.log.write('warn', 'automatic split failed and will be retried', fields);
      }
    }
  }

  /** Returns the necessary splits, the most urgent first. */
  #plan(): readonly PlannedSplit[] {
    const { env, store, db, regionBytes, regionRows } = this.#host;
    const sizes = db.sizes();
    const nowMs = env.clock.monotonicMs();
    const busyChecks = new Map<number, number>();
    const splits: PlannedSplit[] = [];
    for (const { region, isLeader, regionId, traffic } of store.peers) {
      if (!isLeader) continue;
      const { reads, writes } = traffic.rates(nowMs);
      const load = (reads + writes) / regionRows;
      const checks = load > 1 ? (this.#busyChecks.get(regionId) ?? 0) + 1 : 0;
      // A split cannot be based on values whose place is only guessed, because they may lie in another region.
      let size = sizes.locatedBytesIn(region.start, region.end) / regionBytes;
      if (size <= 1 && env.simulation?.buggify('early split') === true) size = OVERLOAD_MAX;
      let key: Uint8Array | undefined;
      if (size > 1) key = chooseSplitKey(sizes.samplesIn(region.start, region.end), region, size);
      if (checks >= BUSY_CHECKS) key ??= traffic.keys.splitKey(region, load);
      if (key !== undefined) {
        const storeIds = [...region.stores.values()];
        const overload = Math.max(size, load);
        splits.push({ regionId, epochVersion: region.epochVersion, storeIds, key, overload });
      } else if (checks > 0) {
        busyChecks.set(regionId, checks);
      }
    }
    this.#busyChecks = busyChecks;
    return splits.sort((a, b) => b.overload - a.overload);
  }

  /** Performs steps 2 to 4, and resolves when the leader has accepted the split. */
  async #split(planned: PlannedSplit): Promise<void> {
    const { regionId, epochVersion, storeIds, key } = planned;
    const unreachable = storeIds.find((storeId) => !this.#host.isReachable(storeId));
    if (unreachable !== undefined) {
      throw new NokvError('NOKV_IO', `Cannot split: store ${unreachable} does not answer`);
    }
    const newRegionId = await this.#host.pd.ids(1);
    const joins = await Promise.allSettled(storeIds.map((storeId) => this.#join(storeId, newRegionId, planned)));
    const peers = joins.flatMap((join) => (join.status === 'fulfilled' ? [join.value] : []));
    try {
      for (const join of joins) if (join.status === 'rejected') throw join.reason;
      const call = { kind: 'split', key, regionId: newRegionId, peers } as const;
      await this.#send(this.#host.storeId, call, regionId, epochVersion);
    } catch (error) {
      // The request went to this store, so its failure is never in doubt: no split entry names these replicas.
      const forget = ({ storeId, peerId }: SplitCall['peers'][number]): Promise<NodeStatus> =>
        this.#send(storeId, { kind: 'forget', peerId }, newRegionId);
      await Promise.allSettled(peers.map(forget));
      throw error;
    }
  }

  /** Creates the uninitialized replica of the new region on one store, and returns the peer id that the store drew. */
  async #join(
    storeId: number,
    newRegionId: number,
    { regionId, epochVersion }: PlannedSplit,
  ): Promise<SplitCall['peers'][number]> {
    const { clusterId } = this.#host.store;
    const call = {
      kind: 'join',
      clusterId,
      from: { regionId, rangeVersion: epochVersion },
    } as const;
    const { regions } = await this.#send(storeId, call, newRegionId);
    return { storeId, peerId: regions.find((one) => one.regionId === newRegionId)?.peerId ?? 0 };
  }

  /** Sends an admin command. A store that accepts it responds with its status. */
  async #send(storeId: number, call: Call, regionId: number, epochVersion = 0): Promise<NodeStatus> {
    if (this.#isClosed) throw new NokvError('NOKV_CLOSED', 'Cannot split: the store is stopping');
    const request = {
      leftMs: RESPONSE_MS,
      regionId,
      rangeVersion: epochVersion,
      term: 0,
      requestId: undefined,
      call,
    };
    const { result, failure } = await this.#host.call(storeId, request);
    if (result?.kind === 'status') return result.status;
    const message = failure?.message ?? 'Cannot split: unexpected response';
    throw new NokvError(failure?.code ?? 'NOKV_REFUSED', `${message} (store ${storeId})`);
  }

  /** Stops the checks, and abandons a split in progress. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}

/**
 * Step 3 on each store: returns the parent that an uninitialized replica has to remember, or undefined if the `join` is
 * not for a split.
 * @throws NokvError NOKV_EPOCH if the parent can no longer split at the epoch version in the request
 */
export function parentOfJoin(regions: Regions, { from }: JoinCall): RegionDependency | undefined {
  if (from === undefined) return undefined;
  const { regionId, rangeVersion: version } = from;
  const parent = regions.peers.get(regionId)?.region;
  const canSplit = parent?.state === 'live' && parent.dependsOn === undefined;
  if (!canSplit || parent.epochVersion > version) {
    throw new NokvError('NOKV_EPOCH', `Cannot join: the range of region ${regionId} has changed`);
  }
  return { regionId, version, index: parent.origin };
}

/** Step 4: checks a `split` command at the leader, and proposes the split entry. Returns the refusal, if any. */
export function proposeSplit(regions: Regions, leader: Peer, call: SplitCall): Reply | undefined {
  const { region } = leader;
  const { adminProposer } = leader.requests;
  // The Raft core drops all proposals while the leadership is being transferred. After this refusal, the caller sends
  // the split again.
  if (adminProposer === undefined || leader.node.status().leadTransferee !== 0) return NOT_LEADER;
  const { key, regionId } = call;
  const peers = new Map(call.peers.map(({ storeId, peerId }) => [storeId, peerId]));
  // Without an uninitialized replica that waits for it, the new region would never start, and its range would be lost.
  const ownPeer = regions.waitingPeer(regionId);
  const ids = new Set(peers.values());
  const isOwn = ownPeer !== 0 && ownPeer === peers.get(regions.store.storeId);
  if (!isOwn || ids.has(0) || ids.size < peers.size) {
    const message = `Cannot split: the given peer ids are not uninitialized replicas of region ${regionId}`;
    return refused('NOKV_INVALID', message);
  }
  const isWithin = compareArrays(key, region.start ?? FIRST_KEY) > 0 && containsKey(region, key);
  if (!isWithin) return refused('NOKV_EPOCH', 'Cannot split: the key is not inside the region');
  const isBusy = adminProposer.isBlocked || region.dependsOn !== undefined;
  if (isBusy || region.confState.votersOutgoing.length + region.leaving.size > 0) {
    const message = 'Cannot split: a split, merge or membership change is in progress';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }
  const missing = [...region.stores.values()].find((storeId) => !peers.has(storeId));
  if (missing !== undefined) {
    return refused('NOKV_INVALID', `Cannot split: store ${missing} has no replica for the new region`);
  }
  if (regions.timestamps === undefined) {
    return refused('NOKV_INVALID', 'Cannot split: the cluster has no control plane', {
      hint: 'Transactions across regions need timestamps from PD; see nokv pd --help',
    });
  }
  const split = { key, regionId, peers };
  // The new region accepts the parent's read snapshots up to the version at the split. The entry therefore raises the
  // parent's version, so that the new region refuses every snapshot that is taken in the parent afterwards: such a
  // snapshot would miss its writes.
  const propose = (): void => {
    adminProposer.proposeRangeChange({ split, closed: adminProposer.lastVersion + 1 });
  };
  // The only region of a cluster has assigned its own versions so far. After the split, both regions use timestamps
  // from PD.
  if (assignsOwnTimestamps(region)) void adminProposer.afterPdCatchesUp(regions.timestamps, propose);
  else propose();
  return undefined;
}
