/**
 * Counts the replicas that hold the acknowledged writes, for WAIT. As in Redis, the leader's own copy does not count. A gateway does
 * not track which regions a client has written, so each count is the minimum over all regions.
 */
import type { Clock } from '../../../base/env.js';
import { observedRegions } from '../../../client/admin/cluster-status.js';
import type { Nodes } from '../../../client/routing/nodes.js';
import type { RegionStatus } from '../../../rpc/messages/status.js';
import { isPdStore } from '../../../rpc/pd-region.js';
import type { Replication, ReplicaCounts } from '../../group/cluster-link.js';

/** For this long, the members of the regions are assumed to be unchanged. */
const MEMBERS_MS = 2000;
/** A node that has not sent its status by then is left out. */
const STATUS_MS = 500;

export class ClusterReplicaCounts implements ReplicaCounts {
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
    if (this.#clock.monotonicMs() - this.#countedMs < MEMBERS_MS) return this.#guaranteed;
    return this.#survey().then(() => this.#guaranteed);
  }

  track(): () => Promise<Replication> {
    /** The commit index of each region when its leader was first seen, which covers all writes that were acknowledged before. */
    const goals = new Map<number, number>();
    const replicasOf = (region: RegionStatus): number => {
      const { regionId, role, committed, progress, leaderStore } = region;
      if (role !== 'leader') return guaranteedIn(region);
      const goal = goals.get(regionId) ?? committed;
      goals.set(regionId, goal);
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

  /** Returns the best status of each region, from requests that are sent after this call. Concurrent callers share them. */
  #survey(): Promise<readonly RegionStatus[]> {
    this.#last = this.#queued ??= this.#last.then(async () => {
      this.#queued = undefined;
      // PD only repeats what the stores have reported some time ago.
      const statuses = (await this.#nodes.statuses(STATUS_MS)).filter(
        (one) => !isPdStore(one.storeId),
      );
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

/** An even number of voters is rounded down, because it may be the union of two configurations with a smaller quorum each. */
function guaranteedIn({ members }: RegionStatus): number {
  return Math.max(0, Math.floor((members.filter(({ role }) => role === 'voter').length - 1) / 2));
}

function least(numbers: readonly number[]): number | undefined {
  return numbers.length === 0 ? undefined : numbers.reduce((a, b) => Math.min(a, b));
}
