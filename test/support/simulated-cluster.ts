/**
 * A whole cluster on simulated machines: stores, PD and clients.
 *
 * Store N runs on 10.0.0.N, PD member N on 10.0.1.N, and the Nth client on 10.0.2.N. A machine's address seeds its
 * random draws.
 */

import type { Env } from '../../src/base/env.js';
import type { Peer, RaftTimes } from '../../src/cluster/raftstore/peer.js';
import type { StoreAddress } from '../../src/cluster/rpc/messages/status.js';
import { type AdminOptions, ClusterAdmin } from '../../src/library/client/admin/cluster-admin.js';
import { type ClusterClient, type ConnectOptions, connectWithEnv } from '../../src/library/client/index.js';
import { type PdMember, type PdMemberOptions, startPdMember } from '../../src/server/pd/member.js';
import { type ClusterNode, type NodeOptions, startNode } from '../../src/server/store/node.js';
import type { Machine } from '../../src/tools/sim/world/machine.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from './simulated-world.js';

export const PORT = 20_170;
export const FOUR_REGIONS = ['g', 'n', 't'];

/** Returns Raft timeouts with this tick. Without `hibernateTicks`, regions never hibernate. */
export function timesOf(tickMs: number, hibernateTicks?: number): RaftTimes {
  const times = { tickMs, electionTicks: 6, heartbeatTicks: 2 };
  return hibernateTicks === undefined ? times : { ...times, hibernateTicks };
}

const COMMON = { clusterId: 'c-1', allowEverybody: true, times: timesOf(30), engine: ENGINE };

/** A store id, or the first member of PD. */
export type NodeName = number | 'pd';

/** The layout of a cluster. The inherited options, such as `times`, apply to the stores only. */
export interface ClusterOptions extends Partial<Omit<NodeOptions, 'pd' | 'stores'>> {
  /** The seed of a new world, or a world that the cluster shares with others. Default 1. */
  readonly seed?: number | SimulatedWorld;
  /** The second number of the nodes' addresses, which separates the clusters of one world. Default 0. */
  readonly subnet?: number;
  /**
   * The split keys in ascending order. Default: one region. Each region has replicas on `members`, by default on all
   * stores.
   */
  readonly cuts?: readonly (string | Uint8Array)[];
  /** Default: 1, 2 and 3. */
  readonly stores?: readonly number[];
  /** The number of PD members, which may be 0. Default 1. */
  readonly pdSize?: number;
  readonly pd?: Partial<PdMemberOptions>;
}

export function startCluster(options: ClusterOptions = {}): Promise<SimulatedCluster> {
  return new SimulatedCluster(options).start();
}

export class SimulatedCluster extends SimulatedWorld {
  /** The running stores, in the order in which they finished starting. */
  readonly nodes = new Map<number, ClusterNode>();
  /** The running members of PD. */
  readonly members = new Map<number, PdMember>();
  /** The Env of each store's last process, through which a test can read its workdir. */
  readonly storeEnvs = new Map<number, Env>();
  readonly storeIds: readonly number[];
  readonly pdIds: readonly number[];
  readonly #subnet: number;
  readonly #storeOptions: Partial<NodeOptions>;
  readonly #pdOptions: Partial<PdMemberOptions>;

  constructor(options: ClusterOptions = {}) {
    const { seed = 1, subnet = 0, cuts = [], stores = [1, 2, 3], pdSize = 1, pd = {}, ...rest } = options;
    super(seed);
    this.storeIds = stores;
    this.pdIds = Array.from({ length: pdSize }, (_, i) => i + 1);
    this.#subnet = subnet;
    this.#storeOptions = { regions: regionsCutAt(cuts, rest.members ?? stores), ...rest };
    this.#pdOptions = pd;
  }

  /**
   * Unlike `machine`, this does not create the machine. A host that never existed is unreachable, and does not refuse
   * connections.
   */
  host(node: NodeName): string {
    return node === 'pd' ? this.pdHost(1) : `10.${this.#subnet}.0.${node}`;
  }

  pdHost(member: number): string {
    return `10.${this.#subnet}.1.${member}`;
  }

  machine(node: NodeName): Machine {
    return this.machineAt(this.host(node));
  }

  pdMachine(member: number): Machine {
    return this.machineAt(this.pdHost(member));
  }

  address(node: NodeName): string {
    return `${this.host(node)}:${PORT}`;
  }

  get addresses(): string[] {
    return this.storeIds.map((id) => this.address(id));
  }

  get runningAddresses(): string[] {
    return [...this.nodes.keys()].map((id) => this.address(id));
  }

  storeAddresses(storeIds: readonly number[]): StoreAddress[] {
    return storeIds.map((storeId) => ({ storeId, address: this.address(storeId) }));
  }

  pdAddresses(members = this.pdIds): Map<number, string> {
    return new Map(members.map((id) => [id, `${this.pdHost(id)}:${PORT}`]));
  }

  /** Starts all nodes of the new cluster together, the stores before PD. */
  async start(): Promise<this> {
    await this.settled(Promise.all([...this.firstStartsOfStores(), ...this.firstStartsOfPd()]));
    return this;
  }

  firstStartsOfStores(): Promise<void>[] {
    return this.storeIds.map((id) => this.startStore(id, { isFirstStart: true }));
  }

  firstStartsOfPd(): Promise<unknown>[] {
    return this.pdIds.map((member) => this.startPd({ member, isFirstStart: true }));
  }

  /** Starts a store. The promise settles only while the caller advances time. */
  async startStore(storeId: number, own: Partial<NodeOptions> = {}, machine = this.machine(storeId)): Promise<void> {
    const { env } = machine.start();
    this.storeEnvs.set(storeId, env);
    const node = await startNode(env, {
      ...COMMON,
      workdir: '/store',
      storeId,
      listen: { host: machine.address, port: PORT },
      stores: this.storeAddresses(this.storeIds),
      pd: [...this.pdAddresses().values()],
      isFirstStart: false,
      ...this.#storeOptions,
      ...own,
    });
    this.nodes.set(storeId, node);
  }

  /**
   * Starts a member of PD, by default the first, and returns its Env. The promise settles only while the caller
   * advances time.
   */
  async startPd(own: Partial<PdMemberOptions> = {}): Promise<Env> {
    const { member = 1 } = own;
    const machine = this.pdMachine(member);
    const { env } = machine.start();
    const started = await startPdMember(env, {
      ...COMMON,
      workdir: '/pd',
      member,
      listen: { host: machine.address, port: PORT },
      addresses: this.pdAddresses(),
      isFirstStart: false,
      ...this.#pdOptions,
      ...own,
    });
    this.members.set(member, started);
    return env;
  }

  /** Starts stopped nodes together, and advances time until they run. */
  async restart(...nodes: NodeName[]): Promise<void> {
    const starts = nodes.map((node) => (node === 'pd' ? this.startPd() : this.startStore(node)));
    await this.settled(Promise.all(starts));
  }

  /** Starts a store with an empty disk that knows neither the cluster id nor the other stores. */
  join(storeId: number): Promise<void> {
    const stores = this.storeAddresses([storeId]);
    const own = { isJoining: true, clusterId: '', stores, regions: undefined };
    return this.settled(this.startStore(storeId, own));
  }

  /** Kills the process of a node. With `powerSeed`, the machine loses its power and some unsynced data. */
  kill(node: NodeName, powerSeed?: number): void {
    if (node === 'pd') return this.killPd(1, powerSeed);
    this.nodes.delete(node);
    die(this.machine(node), powerSeed);
  }

  killPd(member: number, powerSeed?: number): void {
    this.members.delete(member);
    die(this.pdMachine(member), powerSeed);
  }

  /** Kills a store, and lets it join again under its old id with an empty disk. */
  loseDisk(storeId: number): Promise<void> {
    this.kill(storeId);
    this.machine(storeId).replaceDisk();
    return this.join(storeId);
  }

  /** Cuts the links between a node and some others in both directions. */
  partition(node: NodeName, others: readonly NodeName[]): void {
    this.cut(
      this.machine(node),
      others.map((other) => this.machine(other)),
    );
  }

  get pd(): PdMember | undefined {
    return this.members.get(1);
  }

  /** The replicas on all running stores. */
  get peers(): Peer[] {
    return [...this.nodes.values()].flatMap(({ store }) => [...store.peers]);
  }

  peer(storeId: number, regionId = 1): Peer | undefined {
    return this.nodes.get(storeId)?.regions.peers.get(regionId);
  }

  /** Returns the stores that believe that they lead the region. */
  leaders(regionId = 1): number[] {
    return [...this.nodes.keys()].filter((id) => this.peer(id, regionId)?.isLeader);
  }

  /** Returns the store that leads the region, or 0. */
  leader(regionId = 1): number {
    return this.leaders(regionId)[0] ?? 0;
  }

  regions(): number {
    return new Set(this.peers.map(({ regionId }) => regionId)).size;
  }

  /** Returns the lowest startTs of all locks in the cluster, or 0 if there are no locks. */
  oldestLock(): number {
    const starts = this.peers.map(({ locks }) => locks.oldest).filter((start) => start > 0);
    return starts.length === 0 ? 0 : Math.min(...starts);
  }

  /** Returns the number of requests that the stores have received. */
  requests(): number {
    return [...this.nodes.values()].reduce((sum, { store }) => sum + store.counters.requests, 0);
  }

  /** Connects a client on a new machine, by default through store 1. */
  connect(options: ConnectOptions = {}, addresses = [this.address(1)]): Promise<ClusterClient> {
    return this.settled(connectWithEnv(this.clientEnv(), addresses, options));
  }

  /** Returns an administrator on a new machine. */
  admin(options: AdminOptions = {}, addresses = this.addresses): ClusterAdmin {
    return new ClusterAdmin(addresses, { ...options, env: this.clientEnv() });
  }
}

function die(machine: Machine, seed: number | undefined): void {
  machine.die(seed === undefined ? { kind: 'kill' } : { kind: 'power', policy: { seed } });
}
