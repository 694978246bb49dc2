/** The cluster of the scenario `redis` with two gateways, and the means by which its script strikes faults. */
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../client/index.js';
import { reachCluster } from '../../../client/routing/reach-cluster.js';
import { RedisError } from '../../../redis/protocol/reply.js';
import type {
  Call,
  RedisConnection,
  RespReply,
} from '../../../transfer/redis-import/redis-connection.js';
import type { Store } from '../../cluster.js';
import {
  connectToRedis,
  outcomeOfError,
  type ServedRedis,
  serveRedis,
} from '../../nokv/gateway.js';
import { operate } from '../../nokv/operator.js';
import type { SimOperator } from '../../program.js';
import { Violation } from '../../violation.js';
import type { Machine } from '../../world/machine.js';
import { retryOn } from '../retry.js';
import type { ScenarioRun } from '../scenario.js';

const RETRY_MS = 100;
/** The clocks of the gateways are wrong by this much, which must not matter. */
const GATEWAY_OFFSET_MS = 3_600_000;

const COUNTS = { done: 'operations', none: 'failed', unknown: 'unknown' } as const;

export const { attempt, insist } = retryOn((error) => error instanceof NokvError, RETRY_MS);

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

export class Site {
  readonly random: Prng;
  readonly operator: SimOperator;

  /** Starts the gateways. `env` belongs to the process that runs the script. */
  static async open(run: ScenarioRun, env: Env): Promise<Site> {
    const { addresses } = run.cluster;
    const start = async (name: string, offsetMs: number): Promise<SimGateway> => {
      const machine = run.newMachine(name);
      machine.jumpClock(offsetMs);
      const own = machine.start().env;
      const cluster = await insist(own, () => reachCluster(own, addresses));
      return { machine, env: own, served: await serveRedis(own, cluster, true) };
    };
    const near = await start('gateway-1', GATEWAY_OFFSET_MS);
    const far = await start('gateway-2', -GATEWAY_OFFSET_MS);
    const client = await insist(env, () => connectWithEnv(env, addresses));
    return new Site(run, env, [near, far], client);
  }

  constructor(
    readonly run: ScenarioRun,
    readonly env: Env,
    readonly gateways: readonly [SimGateway, SimGateway],
    readonly client: ClusterClient,
  ) {
    this.random = run.world.random('redis');
    this.operator = operate(env, run.cluster.addresses);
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

  /** Repeats a command that is safe to repeat until it has a result. @throws Violation for an error that no fault explains */
  async ask(connection: RedisConnection, ...call: Call): Promise<RespReply> {
    for (;;) {
      const reply = await connection.call(call);
      if (!(reply instanceof RedisError)) return reply;
      if (outcomeOfError(reply) === undefined) throw unexpected(call, reply);
      await this.sleep(RETRY_MS);
    }
  }

  /** Counts a reply, and returns the outcome of its command. @throws Violation for an error that no fault explains */
  outcomeOf(call: Call, reply: RespReply): 'done' | 'none' | 'unknown' {
    const outcome = reply instanceof RedisError ? outcomeOfError(reply) : 'done';
    if (outcome === undefined) throw unexpected(call, reply as RedisError);
    this.run.counts[COUNTS[outcome]]++;
    return outcome;
  }

  /** Lets a random store lead all regions, so that a fault of that store strikes each of them. */
  async gatherLeaders(): Promise<Store> {
    const { stores } = this.run.cluster;
    const store = stores[this.random.below(stores.length)] as Store;
    await insist(this.env, async () => {
      for (const regionId of await this.operator.regions())
        await this.operator.lead(regionId, store.id);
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

export function unexpected(call: Call, { text }: RedisError): Violation {
  return new Violation('typed-errors', `the gateway answers ${String(call[0])} with ${text}`);
}
