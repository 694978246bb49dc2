/**
 * Redis transactions. Each worker sends MULTI, increments two counters in different regions, appends the id of the call
 * to a list, and sends EXEC. The three results must be equal, and in the end the list must hold exactly the calls that
 * were reported as done or unknown.
 */

import { Redis } from 'ioredis';
import { HOST } from '../../lib/proxy.js';
import { Ledger } from './ledger.js';
import type { Load, Outcome, Workload } from './load.js';
import { check, checkEqual, range, type Run, Violation } from './run.js';

export const REDIS_CUT = 'redis/m';
const WORKERS = 6;
const GATEWAY = { name: 'gateway', isHasty: false };

/** A connection that never sends a command twice. */
export class RedisConnection {
  readonly #run: Run;
  readonly #port: number;
  readonly #mayPipeline: boolean;
  #redis: Redis | undefined;

  /** `mayPipeline` says whether the gateway may get a command before it has answered the previous one. */
  constructor(run: Run, port: number, mayPipeline = true) {
    this.#run = run;
    this.#port = port;
    this.#mayPipeline = mayPipeline;
  }

  /** Returns the open connection, or waits until the gateway accepts a new one. */
  async open(): Promise<Redis> {
    await this.#run.until('the Redis gateway accepts a connection', async () => {
      if (this.#redis?.status === 'ready') return true;
      this.close();
      this.#redis = new Redis(this.#port, HOST, {
        lazyConnect: true,
        enableOfflineQueue: false,
        enableReadyCheck: false,
        retryStrategy: () => null,
      }).on('error', () => undefined);
      return this.#redis.connect().then(
        () => true,
        () => false,
      );
    });
    return this.#redis!;
  }

  /** Repeats an idempotent command until it succeeds. */
  async retry<T>(command: (redis: Redis) => Promise<T>): Promise<T> {
    let result!: T;
    await this.#run.until('the Redis gateway answers', async () => {
      const redis = await this.open();
      try {
        result = await command(redis);
        return true;
      } catch (error) {
        outcomeOf(error);
        return false;
      }
    });
    return result;
  }

  /**
   * Runs `work` for all items at once. They share this connection if the gateway may get pipelines, and otherwise have
   * one each.
   */
  async forAll<T, R>(items: readonly T[], work: (item: T, connection: RedisConnection) => Promise<R>): Promise<R[]> {
    // The connection is opened first, so that the items do not race to open it.
    await this.open();
    if (this.#mayPipeline) return Promise.all(items.map((item) => work(item, this)));
    return Promise.all(
      items.map((item) => {
        const own = new RedisConnection(this.#run, this.#port);
        return work(item, own).finally(() => own.close());
      }),
    );
  }

  close(): void {
    this.#redis?.disconnect();
  }
}

/** Maps the errors of docs/reference/redis.md, and a lost connection, to an outcome. Any other error is a violation. */
export function outcomeOf(error: unknown): Outcome {
  if (error instanceof Violation) throw error;
  const { message } = error as Error;
  if (/^(CLUSTERDOWN|TRYAGAIN|BUSY) /.test(message)) return 'none';
  if (/^(UNKNOWN |Connection is closed|Command aborted due to connection close|Stream isn't writeable)/.test(message)) {
    return 'unknown';
  }
  throw new Violation(`Redis: unexpected error: ${message}`, { cause: error });
}

class Worker {
  readonly #connection: RedisConnection;
  readonly #name: string;
  readonly #keys: readonly [first: string, second: string, calls: string];
  readonly #ledger: Ledger;
  /** The count that EXEC returned to each acknowledged call. */
  readonly #counts = new Map<number, number>();

  constructor(connection: RedisConnection, index: number) {
    this.#connection = connection;
    this.#name = `Redis worker ${index}`;
    this.#keys = [`redis/a/${index}`, `redis/z/${index}`, `redis/calls/${index}`];
    this.#ledger = new Ledger(this.#name);
  }

  async step(load: Load): Promise<void> {
    const [first, second, calls] = this.#keys;
    const redis = await this.#connection.open();
    const required = this.#counts.size + 1;
    const id = this.#ledger.begin();
    let outcome: Outcome = 'acknowledged';
    const replies = await redis
      .multi()
      .incr(first)
      .incr(second)
      .rpush(calls, id)
      .exec()
      .catch((error: unknown) => {
        outcome = outcomeOf(error);
        return undefined;
      });
    this.#ledger.end(id, outcome);
    load.count('Redis MULTI', GATEWAY, outcome);
    if (replies === undefined) return;
    const count = Number(replies?.[0]?.[1]);
    const results = replies?.map(([error, result]) => error?.message ?? result);
    checkEqual(results, [count, count, count], `${this.#name}: the reply to EXEC`);
    const max = this.#ledger.possible;
    check(
      required <= count && count <= max,
      () => `${this.#name}: EXEC returned ${count}, expected ${required} to ${max}`,
    );
    this.#counts.set(id, count);
  }

  async verify(): Promise<void> {
    const [first, second, calls] = this.#keys;
    const replies = await this.#connection.retry((redis) =>
      redis.multi().get(first).get(second).lrange(calls, 0, -1).exec(),
    );
    const [a, b, list] = (replies ?? []).map(([, result]) => result);
    const ids = (list as string[]).map(Number);
    this.#ledger.verify(ids, this.#ledger.committed, 'the final list');
    checkEqual([Number(a), Number(b)], [ids.length, ids.length], `${this.#name}: the final counters`);
    for (const [id, count] of this.#counts) checkEqual(ids[count - 1], id, `${this.#name}: entry ${count} of the list`);
    this.#connection.close();
  }
}

export function startRedis(load: Load, port: number): Workload {
  const workers = range(WORKERS).map((i) => new Worker(new RedisConnection(load.run, port), i));
  load.expect('Redis MULTI', GATEWAY);
  for (const worker of workers) load.spawn(() => worker.step(load));
  return {
    async verify() {
      for (const worker of workers) await worker.verify();
    },
  };
}
