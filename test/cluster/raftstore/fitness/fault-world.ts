/** Three stores with two regions and three PD members on simulated machines, with the timeouts of production. */

import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import { type ClusterNode, DEFAULT_TIMES } from '../../../../src/server/store/node.js';
import { succeeds } from '../../../support/outcomes.js';
import { type ClusterOptions, SimulatedCluster } from '../../../support/simulated-cluster.js';
import { requestFor } from '../../rpc/request-for.js';

export const IDS = [1, 2, 3];

export class FaultWorld extends SimulatedCluster {
  /** Without PD there is one region. With PD, the second region begins at "m". */
  constructor(seed: number, pdSize: number, options: ClusterOptions = {}) {
    const [cuts, times] = [pdSize === 0 ? [] : ['m'], DEFAULT_TIMES];
    super({ seed, cuts, times, pdSize, pd: { times }, ...options });
  }

  /** Starts the cluster, PD first, and returns a client that has written to every region. */
  async begin(timeoutMs = 10_000): Promise<ClusterClient> {
    await this.settled(Promise.all([...this.firstStartsOfPd(), ...this.firstStartsOfStores()]));
    const client = await this.connect({ timeoutMs }, this.addresses);
    await this.pass(3000);
    await this.settled(writeBoth(client));
    return client;
  }

  node(id: number): ClusterNode {
    return this.nodes.get(id) as ClusterNode;
  }

  /** Every store has a replica of every region. */
  override peer(id: number, regionId = 1): Peer {
    return super.peer(id, regionId) as Peer;
  }

  pdLeaders(): number[] {
    return IDS.filter((id) => [...(this.members.get(id)?.store.peers ?? [])].some((peer) => peer.isLeader));
  }

  alarms(id: number): string[] {
    return this.node(id).regions.alarms.list.map(({ kind }) => kind);
  }

  /** Asks the leader of region 1 to transfer its leadership. */
  transferTo(storeId: number): Promise<RpcResponse> {
    const call = { kind: 'lead', storeId } as const;
    const request = requestFor(call);
    return this.settled(this.node(this.leader()).store.handle(request, () => false));
  }

  /** Runs the call again and again for `ms`, and returns the longest time without a success. */
  async longestOutage(ms: number, call: () => Promise<unknown>): Promise<number> {
    const endUs = this.world.nowUs + ms * 1000;
    let [lastUs, longestUs] = [this.world.nowUs, 0];
    while (this.world.nowUs < endUs) {
      const isDone = await this.settled(succeeds(call()));
      longestUs = Math.max(longestUs, this.world.nowUs - lastUs);
      if (isDone) lastUs = this.world.nowUs;
      await this.pass(200);
    }
    return longestUs / 1000;
  }
}

/** Writes to both regions, which needs PD. */
export function writeBoth(client: ClusterClient): Promise<unknown> {
  return client.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'x' })));
}
