/** A simulated cluster in which PD moves regions while stores join, fail and leave. */

import type { ScheduleOptions } from '../../../src/cluster/pd/schedule/snapshot.js';
import type { StoresReport } from '../../../src/cluster/rpc/messages/pd.js';
import { LIST_STORES } from '../../../src/library/client/admin/stores.js';
import type { NodeOptions } from '../../../src/server/store/node.js';
import { type ClusterOptions, SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';

export const DEAD_MS = 20_000;
const times = timesOf(100);

export class SpreadingWorld extends SimulatedCluster {
  /** The PD members whose addresses a store is given when it starts. */
  givenPdMembers = this.pdIds;

  constructor(options: ClusterOptions = {}, schedule: Partial<ScheduleOptions> = {}) {
    super({ times, pd: { times, schedule: { deadMs: DEAD_MS, ...schedule } }, ...options });
  }

  /** Starts the cluster, PD first, and waits until every store has reported. */
  override async start(): Promise<this> {
    await this.settled(Promise.all([...this.firstStartsOfPd(), ...this.firstStartsOfStores()]));
    await this.pass(3_000);
    return this;
  }

  /** After its first start, a store must find the cluster id and its regions on its disk. */
  override startStore(storeId: number, own: Partial<NodeOptions> = {}): Promise<void> {
    const pd = [...this.pdAddresses(this.givenPdMembers).values()];
    const unknown = own.isFirstStart === true ? {} : { clusterId: '', regions: undefined };
    return super.startStore(storeId, { pd, ...unknown, ...own });
  }

  /** Stalls a PD process, as SIGSTOP or a suspended machine would. */
  freezePd(member: number, ms: number): void {
    this.pdMachine(member).process?.stall(ms * 1000);
  }

  /** Sends a request to PD through a store. */
  report(call = LIST_STORES): Promise<StoresReport> {
    return this.settled(this.admin({}, this.runningAddresses).stores(call));
  }

  /** Maps each region to the stores of its voters, according to its leader. */
  voters(): ReadonlyMap<number, readonly number[]> {
    const found = new Map<number, readonly number[]>();
    for (const { region, isLeader, regionId } of this.peers) {
      if (!isLeader || region.confState.learners.length > 0) continue;
      const stores = region.confState.voters.map((id) => region.stores.get(id) ?? 0);
      stores.sort((a, b) => a - b);
      found.set(regionId, stores);
    }
    return found;
  }

  leaderCount(storeId: number): number {
    return [...(this.nodes.get(storeId)?.store.peers ?? [])].filter((peer) => peer.isLeader).length;
  }
}
