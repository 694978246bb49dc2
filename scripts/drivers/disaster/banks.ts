/**
 * The workload of the disaster test. One bank keeps its accounts and receipts in rows. Another keeps them in Redis
 * collections that are too large for one row. The audit reads both through a Redis port, so that it works on a cluster
 * and on a workdir.
 */

import type { Redis } from 'ioredis';
import {
  accountsOf,
  Bank,
  type Books,
  OPENING_BALANCE,
  type Period,
  RECEIPT_PREFIX,
  type Transfer,
} from '../chaos/bank.js';
import { Load, type Outcome } from '../chaos/load.js';
import { outcomeOf, RedisConnection } from '../chaos/redis.js';
import { checkEqual, padded, range, type Run } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';

const ACCOUNTS = accountsOf(100);
const SCRATCH = range(60).map((i) => `member-${padded(i, 20)}`);
const TELLERS = 3;
const PAUSE_MS = 120;

/** Keys at which a split separates rows of one transaction. */
export const CUTS = [...ACCOUNTS.filter((_, i) => i % 7 === 3), RECEIPT_PREFIX, `${RECEIPT_PREFIX}5`, 'redis/l'];

export class Banks {
  readonly #run: Run;
  readonly #inRows = new Bank(ACCOUNTS);
  readonly #inRedis = new Bank(ACCOUNTS);
  #load!: Load;

  constructor(run: Run) {
    this.#run = run;
  }

  get acknowledged(): number {
    return this.#inRows.acknowledged + this.#inRedis.acknowledged;
  }

  async start(bed: Testbed, redisPort: number): Promise<void> {
    const db = await bed.connect({ timeoutMs: 3000 });
    this.#load = new Load(this.#run, [{ name: 'client', db, isHasty: false }], PAUSE_MS);
    const connection = new RedisConnection(this.#run, redisPort);
    const opening = ACCOUNTS.flatMap((account) => [account, OPENING_BALANCE]);
    await connection.retry((redis) => redis.hset('redis/accounts', ...opening));
    await this.#inRows.startTellers(this.#load, db, TELLERS);
    this.#load.repeat('Redis transfers', 'gateway', async (_, random) => {
      const redis = await connection.open();
      return this.#inRedis.transfer(random, (one) => transferInRedis(redis, one).catch(outcomeOf));
    });
  }

  stop(): Promise<void> {
    return this.#load.stop();
  }

  /** Checks the state behind a Redis port. Returns when the first transfer that it lacks was acknowledged. */
  async audit(port: number, period: Period, what: string): Promise<number> {
    const connection = new RedisConnection(this.#run, port);
    const { inRows, inRedis } = await connection.retry((redis) => readBanks(redis, what));
    connection.close();
    return Math.min(
      this.#inRows.verify(inRows, `the rows of ${what}`, period),
      this.#inRedis.verify(inRedis, `the collections of ${what}`, period),
    );
  }
}

async function transferInRedis(redis: Redis, { id, from, to, amount }: Transfer): Promise<Outcome> {
  const multi = redis
    .multi()
    .hincrby('redis/accounts', from, -amount)
    .hincrby('redis/accounts', to, amount)
    .rpush('redis/list', id)
    .zadd('redis/sorted', id, id)
    .sadd('redis/set', id);
  // A collection that is replaced leaves element rows for the reaper.
  if (id % 8 === 0) multi.del('redis/scratch').sadd('redis/scratch', SCRATCH);
  for (const [error] of (await multi.exec())!) if (error !== null) throw error;
  return 'acknowledged';
}

/** Reads both banks, and checks that each collection is whole. */
async function readBanks(redis: Redis, what: string): Promise<{ inRows: Books; inRedis: Books }> {
  const ascending = (ids: readonly string[]): number[] => ids.map(Number).sort((a, b) => a - b);
  const keys = await redis.keys('*');
  const receipts = keys.filter((key) => key.startsWith(RECEIPT_PREFIX));
  const ids = ascending(await redis.lrange('redis/list', 0, -1));
  checkEqual(ascending(await redis.zrange('redis/sorted', 0, '-1')), ids, `${what}: the sorted set`);
  checkEqual(ascending(await redis.smembers('redis/set')), ids, `${what}: the set`);
  checkEqual(await redis.llen('redis/list'), ids.length, `${what}: LLEN`);
  checkEqual(await redis.dbsize(), keys.length, `${what}: DBSIZE`);
  const scratch = ids.some((id) => id % 8 === 0) ? SCRATCH : [];
  checkEqual((await redis.smembers('redis/scratch')).sort(), scratch, `${what}: the replaced set`);
  const hash = await redis.hgetall('redis/accounts');
  return {
    inRows: {
      ids: receipts.map((key) => Number(key.slice(RECEIPT_PREFIX.length))),
      balances: (await redis.mget(ACCOUNTS)).map(Number),
    },
    inRedis: { ids, balances: ACCOUNTS.map((account) => Number(hash[account])) },
  };
}
