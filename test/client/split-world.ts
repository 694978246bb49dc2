/** A whole cluster on simulated machines: three stores, regions that are split at some keys, PD, and clients. */
import type { Env } from '../../src/base/env.js';
import { connectWithEnv, type ClusterClient, type ConnectOptions } from '../../src/client/index.js';
import { type ClusterNode, type NodeOptions, startNode } from '../../src/node/store/node.js';
import { type PdMember, type PdMemberOptions, startPdMember } from '../../src/node/pd/member.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from '../simulated-world.js';

const PORT = 20_170;
const TIMES = { tickMs: 30, electionTicks: 6, heartbeatTicks: 2 };
const IDS = [1, 2, 3];
const PD_HOST = '10.0.1.1';
const hostOf = (storeId: number): string => `10.0.0.${storeId}`;
const addressOf = (host: string): string => `${host}:${PORT}`;

type Overrides = Pick<
  NodeOptions,
  'regionBytes' | 'regionRows' | 'regions' | 'scrub' | 'compare' | 'times'
>;
type Access = Pick<NodeOptions, 'secret' | 'auditLog'>;

export class SplitWorld extends SimulatedWorld {
  readonly nodes = new Map<number, ClusterNode>();
  /** The Env of each store's last process, through which a test can read its workdir. */
  readonly storeEnvs = new Map<number, Env>();
  pd: PdMember | undefined;
  readonly #cuts: readonly string[];
  readonly #overrides: Overrides;
  readonly #ids: readonly number[];

  /** `cuts`: the first keys of all regions but the first, ascending. */
  constructor(
    seed: number,
    cuts: readonly string[] = ['g', 'n', 't'],
    overrides: Overrides = {},
    storeIds: readonly number[] = IDS,
  ) {
    super(seed);
    this.#overrides = overrides;
    this.#cuts = cuts;
    this.#ids = storeIds;
  }

  async start(): Promise<this> {
    const starts = this.#ids.map((id) => this.startStore(id, true));
    await this.settled(Promise.all([this.startPd(true), ...starts]));
    return this;
  }

  /** The secret and the audit log of a node. By default it has neither. */
  protected accessOf(_node: 'pd' | number): Access {
    return {};
  }

  async startPd(isFirstStart = false, own: Partial<PdMemberOptions> = {}): Promise<void> {
    this.pd = await startPdMember(this.machineAt(PD_HOST).start().env, {
      workdir: '/pd',
      clusterId: 'c-1',
      member: 1,
      listen: { host: PD_HOST, port: PORT },
      addresses: new Map([[1, addressOf(PD_HOST)]]),
      isFirstStart,
      allowEverybody: true,
      times: TIMES,
      engine: ENGINE,
      ...this.accessOf('pd'),
      ...own,
    });
  }

  async startStore(
    storeId: number,
    isFirstStart = false,
    own: Partial<NodeOptions> = {},
  ): Promise<void> {
    const { env } = this.machineAt(hostOf(storeId)).start();
    this.storeEnvs.set(storeId, env);
    const node = await startNode(env, {
      workdir: '/store',
      clusterId: 'c-1',
      storeId,
      listen: { host: hostOf(storeId), port: PORT },
      stores: this.#ids.map((id) => ({ storeId: id, address: addressOf(hostOf(id)) })),
      regions: regionsCutAt(this.#cuts, this.#ids),
      pd: [addressOf(PD_HOST)],
      isFirstStart,
      allowEverybody: true,
      times: TIMES,
      engine: ENGINE,
      ...this.accessOf(storeId),
      ...this.#overrides,
      ...own,
    });
    this.nodes.set(storeId, node);
  }

  /** It loses its power, or its process alone dies. */
  kill(host: 'pd' | number, powerSeed?: number): void {
    const machine = this.machineAt(host === 'pd' ? PD_HOST : hostOf(host));
    if (typeof host === 'number') this.nodes.delete(host);
    machine.die(
      powerSeed === undefined ? { kind: 'kill' } : { kind: 'power', policy: { seed: powerSeed } },
    );
  }

  get addresses(): string[] {
    return this.#ids.map((id) => addressOf(hostOf(id)));
  }

  /** Returns the lowest startTs of all locks in the cluster, or 0 if there are no locks. */
  oldestLock(): number {
    const starts = [...this.nodes.values()].flatMap(({ store }) =>
      [...store.peers].map((peer) => peer.locks.oldest),
    );
    const oldest = Math.min(...starts.filter((start) => start > 0));
    return Number.isFinite(oldest) ? oldest : 0;
  }

  regions(): number {
    const ids = [...this.nodes.values()].flatMap(({ store }) =>
      [...store.peers].map(({ regionId }) => regionId),
    );
    return new Set(ids).size;
  }

  /** Returns the number of requests that the stores have received. */
  requests(): number {
    return [...this.nodes.values()].reduce((sum, { store }) => sum + store.counters.requests, 0);
  }

  connect(options: ConnectOptions = {}, host = hostOf(1)): Promise<ClusterClient> {
    return this.settled(connectWithEnv(this.clientEnv(), addressOf(host), options));
  }

  connectToPd(): Promise<ClusterClient> {
    return this.connect({}, PD_HOST);
  }
}
