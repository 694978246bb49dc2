/** A cluster on simulated machines whose stores lose their disks or come back from older images, with or without PD. */
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.js';
import { type ClusterClient, connectWithEnv } from '../../src/client/index.js';
import { startPdMember } from '../../src/node/pd/member.js';
import { type ClusterNode, type NodeOptions, startNode } from '../../src/node/store/node.js';
import type { Peer } from '../../src/raftstore/peer.js';
import type { InitialRegion } from '../../src/raftstore/region/initial-regions.js';
import type { MemFs } from '../../src/sim/env/mem-fs.js';
import type { Machine } from '../../src/sim/world/machine.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from '../simulated-world.js';

const PORT = 20_170;
const PD_HOST = '10.0.1.1';
const TIMES = { tickMs: 100, electionTicks: 6, heartbeatTicks: 2, hibernateTicks: 20 };
export const WORKDIR = '/store';
export const DEAD_MS = 20_000;
const hostOf = (storeId: number): string => `10.0.0.${storeId}`;
export const addressOf = (storeId: number): string => `${hostOf(storeId)}:${PORT}`;

export interface Layout {
  readonly hasPd?: boolean;
  readonly stores?: readonly number[];
  readonly regions?: readonly InitialRegion[];
}

export class RepairWorld extends SimulatedWorld {
  readonly nodes = new Map<number, ClusterNode>();
  readonly #layout: Required<Layout>;

  constructor(layout: Layout = {}) {
    super(1);
    const { hasPd = false, stores = [1, 2, 3], regions = regionsCutAt([], [1, 2, 3]) } = layout;
    this.#layout = { hasPd, stores, regions };
  }

  /** Starts a new cluster. The first member of each region leads it. */
  async start(): Promise<this> {
    const { hasPd, stores, regions } = this.#layout;
    if (hasPd) await this.startPd();
    for (const id of stores) await this.startStore(id, { isFirstStart: true });
    await this.until(() => regions.every(({ regionId }) => this.leader(regionId) !== undefined));
    await this.world.run(1_500);
    for (const { regionId, members } of regions) {
      await this.run((admin) => admin.transferLeader(regionId, members[0] ?? 0));
    }
    return this;
  }

  async startPd(): Promise<void> {
    const starting = startPdMember(this.machineAt(PD_HOST).start().env, {
      ...{ workdir: '/pd', clusterId: 'c-1', member: 1, isFirstStart: true, allowEverybody: true },
      listen: { host: PD_HOST, port: PORT },
      addresses: new Map([[1, `${PD_HOST}:${PORT}`]]),
      times: TIMES,
      engine: ENGINE,
      schedule: { deadMs: DEAD_MS, isBalancing: false },
    });
    await this.settled(starting);
  }

  losePd(): void {
    this.machineAt(PD_HOST).die({ kind: 'kill' });
    this.machineAt(PD_HOST).replaceDisk();
  }

  machine(id: number): Machine {
    return this.machineAt(hostOf(id));
  }

  /** `place` is the number of the machine, by default the store id. */
  async startStore(
    storeId: number,
    more: Partial<NodeOptions> = {},
    place = storeId,
  ): Promise<void> {
    const { hasPd, stores, regions } = this.#layout;
    const starting = startNode(this.machine(place).start().env, {
      ...{ workdir: WORKDIR, clusterId: 'c-1', storeId, isFirstStart: false, allowEverybody: true },
      listen: { host: hostOf(place), port: PORT },
      stores: stores.map((id) => ({
        storeId: id,
        address: addressOf(id === storeId ? place : id),
      })),
      pd: hasPd ? [`${PD_HOST}:${PORT}`] : undefined,
      ...{ regions, times: TIMES, engine: ENGINE, ...more },
    });
    this.nodes.set(storeId, await this.settled(starting));
  }

  kill(storeId: number): void {
    this.nodes.delete(storeId);
    this.machine(storeId).die({ kind: 'kill' });
  }

  /** The store comes back with an empty disk, and knows neither the cluster id nor the other stores. */
  loseDisk(storeId: number): Promise<void> {
    this.kill(storeId);
    this.machine(storeId).replaceDisk();
    const stores = [{ storeId, address: addressOf(storeId) }];
    return this.startStore(storeId, { isJoining: true, clusterId: '', stores, regions: undefined });
  }

  image(storeId: number): MemFs {
    return this.machine(storeId).disk.killClone();
  }

  restore(storeId: number, image: MemFs): Promise<void> {
    this.kill(storeId);
    this.machine(storeId).replaceDisk(image);
    return this.startStore(storeId);
  }

  peer(storeId: number, regionId = 1): Peer | undefined {
    return this.nodes.get(storeId)?.regions.peers.get(regionId);
  }

  leader(regionId = 1): Peer | undefined {
    return [...this.nodes.keys()].map((id) => this.peer(id, regionId)).find((one) => one?.isLeader);
  }

  /** True if exactly these stores are members of the region, and each has the voter that the leader lists. */
  isWhole(stores: readonly number[], regionId = 1): boolean {
    const region = this.leader(regionId)?.region;
    const votes = (storeId: number): boolean => {
      const own = this.peer(storeId, regionId)?.region;
      return (
        own?.applied === region?.applied &&
        region?.members.voters.includes(own?.peerId ?? 0) === true
      );
    };
    return region?.stores.size === stores.length && stores.every(votes);
  }

  run<T>(command: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
    const addresses = [...this.nodes.keys()].map(addressOf);
    return this.settled(command(new ClusterAdmin(addresses, { env: this.clientEnv() })));
  }

  connect(): Promise<ClusterClient> {
    const addresses = [...this.nodes.keys()].map(addressOf);
    return this.settled(connectWithEnv(this.clientEnv(), addresses));
  }

  async put(key: string, value: string): Promise<void> {
    const client = await this.connect();
    await this.settled(client.put(key, value));
    await this.settled(client.close());
    await this.world.run(200);
  }

  /** Reads a key from the replica on this store, which becomes the leader for that. */
  async getFrom(storeId: number, key: string, regionId = 1): Promise<string> {
    await this.run((admin) => admin.transferLeader(regionId, storeId));
    const value = await this.settled((await this.connect()).get(key));
    return new TextDecoder().decode(value);
  }
}
