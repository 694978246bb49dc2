/**
 * The workload of the disaster test. One bank keeps its accounts and receipts in rows. Another keeps them in Redis collections that are
 * too large for one row. The audit reads both through a Redis port, so that it works on a cluster and on a workdir.
 */
import { connect } from '../../../src/client/index.js';
import { outcomeOf, RedisConnection } from '../chaos/redis.js';
import {
  check,
  checkEqual,
  codeOf,
  EXPECTED_CODES,
  padded,
  range,
  type Run,
} from '../chaos/run.js';
import type { Redis } from 'ioredis';

const ACCOUNTS = range(100).map((i) => `account/${padded(i)}`);
const RECEIPTS = 'receipt/';
const OPENING_BALANCE = 1000;
const SCRATCH = range(60).map((i) => `member-${padded(i, 20)}`);
const PAUSE_MS = 120;

/** Keys at which a split separates rows of one transaction. */
export const CUTS = [
  ...ACCOUNTS.filter((_, i) => i % 7 === 3),
  RECEIPTS,
  `${RECEIPTS}5`,
  'redis/l',
];

interface Transfer {
  readonly id: number;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  readonly isRedis: boolean;
  readonly begunMs: number;
  acknowledgedMs: number;
}

/** A restored state has all transfers that were acknowledged before `fromMs`, and none that began after `toMs`. */
export interface Moment {
  readonly fromMs: number;
  readonly toMs: number;
}

export class Bank {
  readonly #run: Run;
  readonly #transfers: Transfer[] = [];
  #workers: Promise<void>[] = [];
  #isStopped = false;

  constructor(run: Run) {
    this.#run = run;
  }

  get acknowledged(): number {
    return this.#transfers.filter(({ acknowledgedMs }) => acknowledgedMs < Infinity).length;
  }

  async start(addresses: readonly string[], redisPort: number): Promise<void> {
    const options = { keyEncoding: 'utf8', valueEncoding: 'utf8', timeoutMs: 3000 } as const;
    const db = await connect(addresses, options);
    const connection = new RedisConnection(this.#run, redisPort);
    const opening = ACCOUNTS.flatMap((account) => [account, OPENING_BALANCE]);
    await connection.retry((redis) => redis.mset(...opening));
    await connection.retry((redis) => redis.hset('redis/accounts', ...opening));
    const inRows = async ({ id, from, to, amount }: Transfer): Promise<void> => {
      await db.transaction(async (txn) => {
        const [had, has] = await txn.getMany([from, to]);
        txn.put(from, String(Number(had) - amount));
        txn.put(to, String(Number(has) + amount));
        txn.put(`${RECEIPTS}${id}`, String(id));
      });
    };
    const inRedis = async (transfer: Transfer): Promise<void> =>
      transferInRedis(await connection.open(), transfer);
    this.#workers = [
      Promise.all(range(3).map(() => this.#work(false, inRows))).then(() => db.close()),
      this.#work(true, inRedis).then(() => connection.close()),
    ].map((worker) => worker.catch(this.#run.fail));
  }

  async #work(isRedis: boolean, commit: (transfer: Transfer) => Promise<void>): Promise<void> {
    const random = this.#run.random.fork();
    while (!this.#isStopped) {
      const [from, to] = random.shuffled(ACCOUNTS) as [string, string];
      const [id, amount] = [this.#transfers.length, random.between(1, 50)];
      const times = { begunMs: Date.now(), acknowledgedMs: Infinity };
      const transfer = { id, from, to, amount, isRedis, ...times };
      this.#transfers.push(transfer);
      try {
        await commit(transfer);
        transfer.acknowledgedMs = Date.now();
      } catch (error) {
        if (isRedis) outcomeOf(error);
        else if (!EXPECTED_CODES.has(codeOf(error))) throw error;
      }
      await this.#run.pause(random.below(2 * PAUSE_MS));
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#workers);
  }

  /** Checks the state behind a Redis port. Returns when the first acknowledged transfer that it lacks was acknowledged. */
  async audit(port: number, moment: Moment, what: string): Promise<number> {
    const connection = new RedisConnection(this.#run, port);
    const { inRows, inRedis } = await connection.retry((redis) => readBanks(redis, what));
    connection.close();
    const present = new Set([...inRows.ids, ...inRedis.ids]);
    for (const { ids, balances } of [inRows, inRedis]) {
      const expected = new Map(ACCOUNTS.map((account) => [account, OPENING_BALANCE]));
      for (const { from, to, amount } of ids.map((id) => this.#transfers[id]!))
        expected.set(from, expected.get(from)! - amount).set(to, expected.get(to)! + amount);
      checkEqual(balances, [...expected.values()], `${what}: the balances by the receipts`);
    }
    let lostMs = Infinity;
    for (const { id, begunMs, acknowledgedMs } of this.#transfers) {
      if (!present.has(id)) lostMs = Math.min(lostMs, acknowledgedMs);
      else check(begunMs <= moment.toMs, () => `${what} has transfer ${id} of ${begunMs}`);
    }
    check(lostMs >= moment.fromMs, () => `${what} lacks a transfer acknowledged at ${lostMs}`);
    return lostMs;
  }
}

async function transferInRedis(redis: Redis, { id, from, to, amount }: Transfer): Promise<void> {
  const multi = redis
    .multi()
    .hincrby('redis/accounts', from, -amount)
    .hincrby('redis/accounts', to, amount)
    .rpush('redis/list', id)
    .zadd('redis/sorted', id, id)
    .sadd('redis/set', id);
  // A collection that is replaced leaves element rows for the reaper.
  if (id % 8 === 0) multi.del('redis/scratch').sadd('redis/scratch', SCRATCH);
  const failure = (await multi.exec())?.find(([error]) => error !== null);
  if (failure !== undefined) throw failure[0]!;
}

interface Books {
  readonly ids: readonly number[];
  readonly balances: readonly number[];
}

/** Reads both banks, and checks that each collection is whole. */
async function readBanks(redis: Redis, what: string): Promise<{ inRows: Books; inRedis: Books }> {
  const ascending = (ids: readonly string[]): number[] => ids.map(Number).sort((a, b) => a - b);
  const keys = await redis.keys('*');
  const receipts = keys.filter((key) => key.startsWith(RECEIPTS));
  const ids = ascending(await redis.lrange('redis/list', 0, -1));
  checkEqual(
    ascending(await redis.zrange('redis/sorted', 0, '-1')),
    ids,
    `${what}: the sorted set`,
  );
  checkEqual(ascending(await redis.smembers('redis/set')), ids, `${what}: the set`);
  checkEqual(await redis.llen('redis/list'), ids.length, `${what}: LLEN`);
  checkEqual(await redis.dbsize(), keys.length, `${what}: DBSIZE`);
  const scratch = ids.some((id) => id % 8 === 0) ? SCRATCH : [];
  checkEqual((await redis.smembers('redis/scratch')).sort(), scratch, `${what}: the replaced set`);
  const hash = await redis.hgetall('redis/accounts');
  return {
    inRows: {
      ids: receipts.map((key) => Number(key.slice(RECEIPTS.length))),
      balances: (await redis.mget(ACCOUNTS)).map(Number),
    },
    inRedis: { ids, balances: ACCOUNTS.map((account) => Number(hash[account])) },
  };
}
