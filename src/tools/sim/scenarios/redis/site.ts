/** The cluster with two gateways on which the scenarios `redis`, `atomic` and `order` run their scripts. */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../../library/client/index.js';
import { reachCluster } from '../../../../library/client/reach-cluster.js';
import type { Call, RedisConnection, RespReply } from '../../../redis-import/redis-connection.js';
import { SimAdmin } from '../../admin.js';
import type { Store } from '../../cluster.js';
import type { Outcome } from '../../counts.js';
import { connectToRedis, outcomeOfReply, type ServedRedis, serveRedis } from '../../nodes/gateway.js';
import { pick } from '../../pick.js';
import { drawPlan, type Plan } from '../../plan.js';
import { insist } from '../../retry.js';
import type { SeedOptions, SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import type { Machine } from '../../world/machine.js';

const RETRY_MS = 100;
/** The clocks of the gateways are wrong by this much, which must not matter. */
const GATEWAY_OFFSET_MS = 3_600_000;
/** The limit of a script in simulated time, without its faults. */
const SCRIPT_MS = 120_000;

export interface SimGateway {
  readonly machine: Machine;
  readonly env: Env;
  readonly served: ServedRedis;
}

/** Clients that run while the faults strike. */
export interface Workload {
  /** `onFailure` gets the violations that clients notice at once. */
  start(onFailure: (error: unknown) => void): Promise<void>;
  /** Stops the clients, and checks everything that they have seen. @throws Violation */
  finish(): Promise<void>;
}

/** Draws a plan for three stores on a good network, without random faults and without knobs. */
export function drawSitePlan(random: Prng, { stormMs }: SeedOptions): Plan {
  const hasPd = random.chance(2, 3);
  return {
    ...drawPlan(random, [], stormMs),
    ...{ stores: 3, pdMembers: hasPd ? 1 : 0, cuts: hasPd ? ['m'] : [] },
    ...{ wallOffsetMsMax: pick(random, 0, 0, 200), driftPpmMax: 200 },
    syncUs: pick(random, 200, 1000),
    link: { delayUs: 200, jitterUs: pick(random, 20, 500), bytesPerUs: 100, lossPerMille: 0 },
  };
}

/** Starts the cluster and the gateways, and runs `script` to its end. @throws Violation */
export function runOnSite(run: SimRun, script: (site: Site) => Promise<void>): Promise<void> {
  run.cluster.startAll();
  const limitMs = SCRIPT_MS + 5 * run.plan.stormMs;
  return run.call(run.newMachine('script'), limitMs, async (env) => script(await Site.open(run, env)));
}

export class Site {
  readonly random: Prng;
  readonly operator: SimAdmin;

  /** Starts the gateways. `env` belongs to the process that runs the script. */
  static async open(run: SimRun, env: Env): Promise<Site> {
    const { addresses } = run.cluster;
    const start = async (name: string, offsetMs: number, storeId = 0): Promise<SimGateway> => {
      const machine = run.newMachine(name);
      machine.jumpClock(offsetMs);
      const own = machine.start().env;
      const cluster = await insist(own, () => reachCluster(own, addresses));
      cluster.nodes.localStoreId = storeId;
      const store = run.cluster.stores.find(({ id }) => id === storeId);
      if (store !== undefined) run.cluster.lendWitnesses(store, cluster.nodes);
      return { machine, env: own, served: await serveRedis(own, cluster, true) };
    };
    // The first gateway chooses the node for its timestamps, and has its reads witnessed, as a gateway inside store 1 would.
    const near = await start('gateway-1', GATEWAY_OFFSET_MS, 1);
    const far = await start('gateway-2', -GATEWAY_OFFSET_MS);
    const client = await insist(env, () => connectWithEnv(env, addresses));
    return new Site(run, env, [near, far], client);
  }

  constructor(
    readonly run: SimRun,
    readonly env: Env,
    readonly gateways: readonly [SimGateway, SimGateway],
    readonly client: ClusterClient,
  ) {
    this.random = run.world.random('redis');
    this.operator = new SimAdmin(env, run.cluster.addresses);
  }

  get hasPd(): boolean {
    return this.run.plan.pdMembers > 0;
  }

  sleep(ms: number): Promise<void> {
    return this.env.clock.sleep(ms);
  }

  /** Waits until the gateway answers PING, which fails for a while after no region has answered it. */
  connect(gateway: 0 | 1): Promise<RedisConnection> {
    return insist(this.env, () => connectToRedis(this.gateways[gateway].env));
  }

  /**
   * Repeats a command that is safe to repeat until it has a result. @throws Violation for an error that no fault
   * explains
   */
  async call(connection: RedisConnection, ...call: Call): Promise<RespReply> {
    for (;;) {
      const reply = await connection.call(call);
      if (outcomeOfReply(call, reply) === 'done') return reply;
      await this.sleep(RETRY_MS);
    }
  }

  /** Counts a reply, and returns the outcome of its command. @throws Violation for an error that no fault explains */
  outcomeOf(call: Call, reply: RespReply): Outcome {
    return this.run.counts.tally(outcomeOfReply(call, reply));
  }

  /** Lets a random store lead all regions, so that a fault of that store strikes each of them. */
  async gatherLeaders(): Promise<Store> {
    const { stores } = this.run.cluster;
    const store = pick(this.random, ...stores);
    await insist(this.env, async () => {
      for (const regionId of await this.operator.regions()) await this.operator.lead(regionId, store.id);
    });
    return store;
  }

  /** @throws Violation with the message `otherwise` unless `work` completes within `ms` */
  async within<T>(ms: number, otherwise: string, work: Promise<T>): Promise<T> {
    const late = this.sleep(ms).then(() => undefined);
    const outcome = await Promise.race([work.then((result) => ({ result })), late]);
    if (outcome === undefined) throw new Violation('progress', `${otherwise} within ${ms} ms`);
    return outcome.result;
  }
}
