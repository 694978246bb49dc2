/** A simulated cluster in which PD moves regions while stores join, fail and leave. */
import { connectWithEnv, type ClusterClient } from '../../src/client/index.js';
import type { ScheduleOptions } from '../../src/pd/schedule/snapshot.js';
import type { StoresReport } from '../../src/rpc/messages/pd.js';
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.js';
import { LIST_STORES } from '../../src/client/admin/stores.js';
import { type ClusterNode, startNode } from '../../src/node/store/node.js';
import { startPdMember } from '../../src/node/pd/member.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from '../simulated-world.js';

const PORT = 20_170;
const TIMES = { tickMs: 100, electionTicks: 6, heartbeatTicks: 2 };
export const DEAD_MS = 20_000;
const PD_HOSTS = ['10.0.1.1', '10.0.1.2', '10.0.1.3'];
const hostOf = (storeId: number): string => `10.0.0.${storeId}`;
const addressOf = (host: string): string => `${host}:${PORT}`;

export class SpreadingWorld extends SimulatedWorld {
  readonly nodes = new Map<number, ClusterNode>();
  /** The PD members whose addresses a store is given when it starts. Default: all. */
  givenPdMembers: readonly number[] | undefined = undefined;
  readonly #cuts: readonly string[];
  readonly #pdHosts: readonly string[];
  readonly #schedule: Partial<ScheduleOptions>;

  /** `cuts` lists the split keys in ascending order. */
  constructor(
    seed: number,
    cuts: readonly string[],
    pdMembers = 1,
    schedule: Partial<ScheduleOptions> = {},
  ) {
    super(seed);
    this.#schedule = schedule;
    this.#cuts = cuts;
    this.#pdHosts = PD_HOSTS.slice(0, pdMembers);
  }

  /** Starts the cluster. `members` lists the stores that hold a replica of every region. */
  async start(stores: readonly number[], members = stores): Promise<this> {
    const starts = [
      ...this.#pdHosts.map((_, i) => this.startPd(i + 1, true)),
      ...stores.map((id) => this.startStore(id, stores, members, 'init')),
    ];
    await this.settled(Promise.all(starts));
    // Wait until every store has reported.
    await this.world.run(3_000);
    return this;
  }

  async startPd(member: number, isFirstStart = false): Promise<void> {
    const host = this.#pdHosts[member - 1] as string;
    await startPdMember(this.machineAt(host).start().env, {
      workdir: '/pd',
      clusterId: 'c-1',
      member,
      listen: { host, port: PORT },
      addresses: new Map(this.#pdHosts.map((one, i) => [i + 1, addressOf(one)])),
      isFirstStart,
      allowEverybody: true,
      times: TIMES,
      engine: ENGINE,
      schedule: { deadMs: DEAD_MS, ...this.#schedule },
    });
  }

  async startStore(
    storeId: number,
    stores: readonly number[],
    members: readonly number[],
    how: 'init' | 'join' | 'again',
  ): Promise<void> {
    const node = await startNode(this.machineAt(hostOf(storeId)).start().env, {
      workdir: '/store',
      clusterId: how === 'init' ? 'c-1' : '',
      storeId,
      listen: { host: hostOf(storeId), port: PORT },
      stores: stores.map((id) => ({ storeId: id, address: addressOf(hostOf(id)) })),
      ...(how === 'init' ? { regions: regionsCutAt(this.#cuts, members) } : {}),
      pd: this.#pdHosts
        .filter((_, i) => this.givenPdMembers?.includes(i + 1) ?? true)
        .map(addressOf),
      isFirstStart: how === 'init',
      isJoining: how === 'join',
      allowEverybody: true,
      times: TIMES,
      engine: ENGINE,
    });
    this.nodes.set(storeId, node);
  }

  /** Starts a new store that knows only the addresses of PD. */
  join(storeId: number): Promise<void> {
    return this.settled(this.startStore(storeId, [storeId], [storeId], 'join'));
  }

  kill(storeId: number): void {
    this.nodes.delete(storeId);
    this.machineAt(hostOf(storeId)).die({ kind: 'kill' });
  }

  /** Kills a store and restarts it under its old id with an empty disk. */
  loseDisk(storeId: number): Promise<void> {
    this.kill(storeId);
    this.machineAt(hostOf(storeId)).replaceDisk();
    return this.join(storeId);
  }

  killPd(member: number): void {
    this.machineAt(this.#pdHosts[member - 1] as string).die({ kind: 'kill' });
  }

  /** Stalls a PD process, as SIGSTOP or a suspended machine would. */
  freezePd(member: number, ms: number): void {
    this.machineAt(this.#pdHosts[member - 1] as string).process?.stall(ms * 1000);
  }

  connect(): Promise<ClusterClient> {
    const [first = 1] = this.nodes.keys();
    return this.settled(connectWithEnv(this.clientEnv(), addressOf(hostOf(first))));
  }

  /** Sends a request to PD through a store. */
  ask(call = LIST_STORES): Promise<StoresReport> {
    const addresses = [...this.nodes.keys()].map((id) => addressOf(hostOf(id)));
    return this.settled(new ClusterAdmin(addresses, { env: this.clientEnv() }).stores(call));
  }

  /** Maps each region to the stores of its voters, according to its leader. */
  voters(): ReadonlyMap<number, readonly number[]> {
    const found = new Map<number, readonly number[]>();
    for (const { store } of this.nodes.values()) {
      for (const { region: row, isLeader, regionId } of store.peers) {
        if (!isLeader || row.members.learners.length > 0) continue;
        const stores = row.members.voters.map((id) => row.stores.get(id) ?? 0);
        found.set(
          regionId,
          stores.sort((a, b) => a - b),
        );
      }
    }
    return found;
  }

  leaders(storeId: number): number {
    return [...(this.nodes.get(storeId)?.store.peers ?? [])].filter((peer) => peer.isLeader).length;
  }
}
