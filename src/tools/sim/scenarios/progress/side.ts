/**
 * One side of a pair in the scenario `progress`: a machine at some distance from the cluster, with its clients, gateway
 * and rows.
 */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import { ClusterClient as ByteClient } from '../../../../library/client/cluster-client.js';
import { type ConnectOptions, reachCluster, type ReachedCluster } from '../../../../library/client/reach-cluster.js';
import { OpenClient } from '../../../../library/client/typed/client-view.js';
import { BYTE_ROWS } from '../../../../library/encoding/call-options.js';
import type { Workers } from '../../../../redis/backend/worker/worker-call.js';
import { RedisError } from '../../../../redis/protocol/reply.js';
import type { RedisConnection } from '../../../redis-import/redis-connection.js';
import { connectToRedis, type ServedRedis, serveRedis } from '../../nodes/gateway.js';
import type { SimRun } from '../../run.js';
import type { Caller } from './calls.js';

/**
 * The rows of a side begin with the name of an area. A region border divides each area, and the two areas share the
 * middle region.
 */
export type Area = 'a' | 'b';
export const CUTS = ['a/m', 'b/m'];
/** The number of rows that an area has in each of its regions. */
export const ROWS = 24;
export const DRILL_ROUND_TRIP_MS = 50;

/** A check on a side of its own, which has a round trip of DRILL_ROUND_TRIP_MS. @throws (rejects) Violation */
export type Drill = (side: Side, random: Prng) => Promise<void>;

export type Client = Pick<Caller, 'env' | 'db' | 'calls' | 'redis'>;
export type Rows = Omit<Caller, keyof Client>;

export class Side {
  readonly env: Env;
  readonly #run: SimRun;
  readonly #area: Area;
  #gateway: Promise<ServedRedis> | undefined;

  constructor(run: SimRun, name: string, area: Area, roundTripMs: number) {
    const { net, stores, pdMembers } = run.cluster;
    const machine = run.newMachine(name);
    const options = { ...run.plan.link, delayUs: roundTripMs * 450, jitterUs: roundTripMs * 50 };
    for (const { machine: node } of [...stores, ...pdMembers]) {
      net.link(machine.address, node.address).options = options;
      net.link(node.address, machine.address).options = options;
    }
    this.env = machine.start().env;
    this.#run = run;
    this.#area = area;
  }

  /** Connects a new client. The gateway starts with the first Redis command, because most seeds need none. */
  async connect(env: Env = this.env, options?: ConnectOptions): Promise<Client> {
    const { calls, nodes } = await reachCluster(env, this.#run.cluster.addresses, options);
    let connection: Promise<RedisConnection> | undefined;
    const redis = async (...command: string[]): Promise<unknown> => {
      const reply = await (await (connection ??= this.#connectToGateway())).call(command);
      if (reply instanceof RedisError) throw new Error(reply.text);
      return reply;
    };
    const db = new OpenClient(new ByteClient(env, calls, nodes), BYTE_ROWS) as unknown as Client['db'];
    return { env, calls, redis, db };
  }

  async #connectToGateway(): Promise<RedisConnection> {
    await (this.#gateway ?? this.startGateway(this.env));
    return connectToRedis(this.env);
  }

  /** A drill calls this before the first Redis command, to give the gateway other knobs or workers. */
  startGateway(env: Env, workersOf?: (cluster: ReachedCluster) => Workers): Promise<ServedRedis> {
    return (this.#gateway = reachCluster(env, this.#run.cluster.addresses).then((cluster) =>
      serveRedis(env, cluster, false, workersOf?.(cluster)),
    ));
  }

  /** Returns all rows of the area in one region or in both, or only those with the number `own`. */
  rows(regions: 1 | 2, flushed: number, own?: number): Rows {
    const area = this.#area;
    const numbers = own === undefined ? Array.from({ length: ROWS }, (_, i) => i) : [own];
    const tables = ['cart', 'stock'].slice(-regions);
    const keys = tables.flatMap((table) => numbers.map((i) => `${area}/${table}/${10 + i}`));
    const key = keys.at(-1) as string;
    const whole = { gte: regions === 1 ? `${area}/m` : `${area}/`, lt: `${area}0` };
    const queue = `${area}/todo/`;
    let jobs = 0;
    return {
      ...{ keys, key, queue, flushed },
      range: own === undefined ? whole : { gte: key, lt: `${key}0` },
      nextJob: () => `${queue}${1e10 + this.#run.world.nowUs}/${jobs++}`,
    };
  }
}
