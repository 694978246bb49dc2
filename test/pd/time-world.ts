/** A cluster on simulated machines whose clocks a test can set, and whose nodes it can restart in any order. */
import { connectWithEnv, type TypedClient } from '../../src/client/index.js';
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.js';
import { startNode } from '../../src/node/store/node.js';
import { startPdMember } from '../../src/node/pd/member.js';
import type { Machine } from '../../src/sim/world/machine.js';
import { WORLD_START_MS } from '../../src/sim/world/world.js';
import { ENGINE, regionsCutAt, SimulatedWorld } from '../simulated-world.js';

const PORT = 20_170;
const COMMON = {
  clusterId: 'c-1',
  allowEverybody: true,
  times: { tickMs: 100, electionTicks: 6, heartbeatTicks: 2 },
  engine: ENGINE,
};

/** A store id, or PD. */
export type NodeName = number | 'pd';

const hostOf = (node: NodeName): string => (node === 'pd' ? '10.0.1.1' : `10.0.0.${node}`);
export const addressOf = (node: NodeName): string => `${hostOf(node)}:${PORT}`;

export class TimeWorld extends SimulatedWorld {
  readonly stores: readonly number[];
  readonly nodes: readonly NodeName[];
  readonly #homes: readonly (readonly number[])[];
  #pdDisks = 0;

  /** `homes`: the stores of the one region, without PD; or those of the two regions below and from "m", with PD. */
  constructor(seed: number, homes: readonly (readonly number[])[]) {
    super(seed);
    this.#homes = homes;
    this.stores = [...new Set(homes.flat())];
    this.nodes = homes.length === 1 ? this.stores : ['pd', ...this.stores];
  }

  /** The true time of day. */
  get nowMs(): number {
    return Math.floor(WORLD_START_MS + this.world.nowUs / 1000);
  }

  get addresses(): string[] {
    return this.stores.map(addressOf);
  }

  get admin(): ClusterAdmin {
    return new ClusterAdmin(this.addresses, { env: this.clientEnv() });
  }

  machine(node: NodeName): Machine {
    return this.machineAt(hostOf(node));
  }

  /** Starts a new cluster, and returns a client of it. */
  async begin(): Promise<TypedClient<string, string>> {
    await this.start(this.nodes, true);
    const options = { keyEncoding: 'utf8', valueEncoding: 'utf8', timeoutMs: 5_000 } as const;
    const db = await this.settled(connectWithEnv(this.clientEnv(), this.addresses, options));
    await this.settled(db.getMany(['a', 'z']));
    return db;
  }

  async start(nodes: readonly NodeName[], isFirstStart = false): Promise<void> {
    const starts = nodes.map((node) =>
      node === 'pd' ? this.#startPd(isFirstStart, false) : this.#startStore(node, isFirstStart),
    );
    await this.settled(Promise.all(starts));
  }

  /** Starts PD on an empty workdir. */
  async rebuildPd(servesWithoutReports = false): Promise<void> {
    this.#pdDisks++;
    await this.settled(this.#startPd(true, servesWithoutReports));
  }

  kill(nodes: readonly NodeName[]): void {
    for (const node of nodes) this.machine(node).die({ kind: 'kill' });
  }

  jumpClocks(nodes: readonly NodeName[], ms: number): void {
    for (const node of nodes) this.machine(node).jumpClock(ms);
  }

  pass(ms: number): Promise<void> {
    return this.settled(this.nap(ms), ms + 1);
  }

  #startPd(isFirstStart: boolean, servesWithoutReports: boolean): Promise<unknown> {
    return startPdMember(this.machine('pd').start().env, {
      ...COMMON,
      workdir: `/pd-${this.#pdDisks}`,
      member: 1,
      listen: { host: hostOf('pd'), port: PORT },
      addresses: new Map([[1, addressOf('pd')]]),
      isFirstStart,
      servesWithoutReports,
    });
  }

  #startStore(storeId: number, isFirstStart: boolean): Promise<unknown> {
    const regions = regionsCutAt(['m'], []).map((region, i) => {
      return { ...region, members: this.#homes[i] ?? [] };
    });
    return startNode(this.machine(storeId).start().env, {
      ...COMMON,
      ...(this.#homes.length === 1 ? {} : { regions, pd: [addressOf('pd')] }),
      workdir: '/store',
      storeId,
      listen: { host: hostOf(storeId), port: PORT },
      stores: this.stores.map((id) => ({ storeId: id, address: addressOf(id) })),
      isFirstStart,
    });
  }
}
