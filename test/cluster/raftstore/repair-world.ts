/** A cluster on simulated machines whose stores lose their disks or come back from older images, with or without PD. */

import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import type { InitialRegion } from '../../../src/cluster/raftstore/region/initial-regions.js';
import type { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { type ClusterOptions, SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { regionsCutAt } from '../../support/simulated-world.js';

export const WORKDIR = '/store';
export const DEAD_MS = 20_000;
const times = timesOf(100, 20);

export class RepairWorld extends SimulatedCluster {
  readonly #regions: readonly InitialRegion[];

  /** By default there is no PD, and one region on stores 1 to 3. */
  constructor({ regions = regionsCutAt([], [1, 2, 3]), ...options }: ClusterOptions = {}) {
    const pd = { times, schedule: { deadMs: DEAD_MS, isBalancing: false } };
    super({ regions, times, pdSize: 0, pd, ...options });
    this.#regions = regions;
  }

  /** Starts the nodes one after the other. The first member of each region leads it. */
  override async start(): Promise<this> {
    if (this.pdIds.length > 0) await this.startEmptyPd();
    for (const id of this.storeIds) await this.settled(this.startStore(id, { isFirstStart: true }));
    await this.until(() => this.#regions.every(({ regionId }) => this.leader(regionId) !== 0));
    await this.pass(1_500);
    for (const { regionId, storeIds } of this.#regions) {
      await this.run((admin) => admin.transferLeader(regionId, storeIds[0] ?? 0));
    }
    return this;
  }

  async startEmptyPd(): Promise<void> {
    await this.settled(this.startPd({ isFirstStart: true }));
  }

  losePd(): void {
    this.kill('pd');
    this.machine('pd').replaceDisk();
  }

  /** Starts a store on the machine with another number. */
  startElsewhere(storeId: number, place: number): Promise<void> {
    const stores = this.storeAddresses(this.storeIds).map((store) =>
      store.storeId === storeId ? { storeId, address: this.address(place) } : store,
    );
    return this.settled(this.startStore(storeId, { stores }, this.machine(place)));
  }

  image(storeId: number): MemFs {
    return this.machine(storeId).disk.killClone();
  }

  restore(storeId: number, image: MemFs): Promise<void> {
    this.kill(storeId);
    this.machine(storeId).replaceDisk(image);
    return this.restart(storeId);
  }

  leaderPeer(regionId = 1): Peer | undefined {
    return this.peer(this.leader(regionId), regionId);
  }

  /** True if exactly these stores are members of the region, and each has the voter that the leader lists. */
  isWhole(stores: readonly number[], regionId = 1): boolean {
    const region = this.leaderPeer(regionId)?.region;
    const votes = (storeId: number): boolean => {
      const own = this.peer(storeId, regionId)?.region;
      return own?.applied === region?.applied && region?.confState.voters.includes(own?.peerId ?? 0) === true;
    };
    return region?.stores.size === stores.length && stores.every(votes);
  }

  run<T>(command: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
    return this.settled(command(this.admin({}, this.runningAddresses)));
  }

  async put(key: string, value: string): Promise<void> {
    const client = await this.connect({}, this.runningAddresses);
    await this.settled(client.put(key, value));
    await this.settled(client.close());
    await this.pass(200);
  }

  /** Reads a key from the replica on this store, which becomes the leader for that. */
  async getFrom(storeId: number, key: string, regionId = 1): Promise<string> {
    await this.run((admin) => admin.transferLeader(regionId, storeId));
    const value = await this.settled((await this.connect({}, this.runningAddresses)).get(key));
    return new TextDecoder().decode(value);
  }
}
