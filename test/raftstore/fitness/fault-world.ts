/** Three stores with two regions and three PD members on simulated machines, with the timeouts of production. */
import { type ClusterClient, connectWithEnv } from '../../../src/client/index.js';
import { type PdMember, startPdMember } from '../../../src/node/pd/member.js';
import {
  type ClusterNode,
  DEFAULT_TIMES,
  type NodeOptions,
  startNode,
} from '../../../src/node/store/node.js';
import type { Peer } from '../../../src/raftstore/peer.js';
import type { RpcResponse } from '../../../src/rpc/messages/calls.js';
import type { Machine } from '../../../src/sim/world/machine.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from '../../simulated-world.js';

export const IDS = [1, 2, 3];
const PORT = 20_170;
const storeHost = (id: number): string => `10.0.0.${id}`;
const pdHost = (id: number): string => `10.0.1.${id}`;
const addressOf = (host: string): string => `${host}:${PORT}`;

export class FaultWorld extends SimulatedWorld {
  readonly nodes = new Map<number, ClusterNode>();
  readonly members = new Map<number, PdMember>();
  readonly #pdIds: readonly number[];
  readonly #overrides: Partial<NodeOptions>;

  /** Without PD there is one region. With PD, the second region begins at "m". */
  constructor(seed: number, pdMembers: number, overrides: Partial<NodeOptions> = {}) {
    super(seed);
    this.#pdIds = IDS.slice(0, pdMembers);
    this.#overrides = overrides;
  }

  store(id: number): Machine {
    return this.machineAt(storeHost(id));
  }

  pd(id: number): Machine {
    return this.machineAt(pdHost(id));
  }

  /** Starts the cluster, and returns a client that has written to every region. */
  async start(timeoutMs = 10_000): Promise<ClusterClient> {
    await this.settled(
      Promise.all([
        ...this.#pdIds.map((id) => this.startPd(id)),
        ...IDS.map((id) => this.startStore(id, true)),
      ]),
    );
    const addresses = IDS.map((id) => addressOf(storeHost(id)));
    const client = await this.settled(connectWithEnv(this.clientEnv(), addresses, { timeoutMs }));
    await this.pass(3000);
    await this.settled(writeBoth(client));
    return client;
  }

  async startPd(member: number): Promise<void> {
    const started = await startPdMember(this.pd(member).start().env, {
      workdir: '/pd',
      clusterId: 'c-1',
      member,
      listen: { host: pdHost(member), port: PORT },
      addresses: new Map(this.#pdIds.map((id) => [id, addressOf(pdHost(id))])),
      isFirstStart: true,
      allowEverybody: true,
      times: DEFAULT_TIMES,
      engine: ENGINE,
    });
    this.members.set(member, started);
  }

  async startStore(storeId: number, isFirstStart = false): Promise<void> {
    const node = await startNode(this.store(storeId).start().env, {
      workdir: '/store',
      clusterId: 'c-1',
      storeId,
      listen: { host: storeHost(storeId), port: PORT },
      stores: IDS.map((id) => ({ storeId: id, address: addressOf(storeHost(id)) })),
      regions: regionsCutAt(this.#pdIds.length === 0 ? [] : ['m'], IDS),
      pd: this.#pdIds.map((id) => addressOf(pdHost(id))),
      isFirstStart,
      allowEverybody: true,
      engine: ENGINE,
      ...this.#overrides,
    });
    this.nodes.set(storeId, node);
  }

  async pass(ms: number): Promise<void> {
    await this.world.run(ms, () => false);
  }

  node(id: number): ClusterNode {
    return this.nodes.get(id) as ClusterNode;
  }

  peer(id: number, regionId = 1): Peer {
    return this.node(id).regions.peers.get(regionId) as Peer;
  }

  /** The stores that call themselves the leader of the region. */
  leaders(regionId = 1): number[] {
    return IDS.filter((id) => this.peer(id, regionId).isLeader);
  }

  leader(regionId = 1): number {
    return this.leaders(regionId)[0] ?? 0;
  }

  pdLeaders(): number[] {
    return IDS.filter((id) =>
      [...(this.members.get(id)?.store.peers ?? [])].some((peer) => peer.isLeader),
    );
  }

  alarms(id: number): string[] {
    return this.node(id).regions.alarms.list.map(({ kind }) => kind);
  }

  /** Asks the leader of region 1 to transfer its leadership. */
  transferTo(storeId: number): Promise<RpcResponse> {
    const call = { kind: 'lead', storeId } as const;
    const request = {
      leftMs: 1000,
      regionId: 1,
      rangeVersion: 0,
      term: 0,
      requestId: undefined,
      call,
    };
    return this.settled(this.node(this.leader()).store.handle(request, () => false));
  }

  /** Cuts the links between a machine and some others in both directions. */
  cut(one: Machine, others: readonly Machine[]): void {
    for (const other of others) {
      this.net.link(one.address, other.address).cut();
      this.net.link(other.address, one.address).cut();
    }
  }

  /** Runs the call again and again for `ms`, and returns the longest time without a success. */
  async longestOutage(ms: number, call: () => Promise<unknown>): Promise<number> {
    const endUs = this.world.nowUs + ms * 1000;
    let [lastUs, longestUs] = [this.world.nowUs, 0];
    while (this.world.nowUs < endUs) {
      const isDone = await this.settled(
        call().then(
          () => true,
          () => false,
        ),
      );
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
