/** Data that the old release writes before the upgrade, and that must read the same afterwards. */
import type { Redis } from 'ioredis';
import type { Db } from '../chaos/load.js';
import type { RedisConnection } from '../chaos/redis.js';
import { check, checkEqual, padded, range, type Run } from '../chaos/run.js';

const PREFIX = 'old/row/';
const ROWS = range(600).map((i) => ({ key: `${PREFIX}${padded(i, 3)}`, value: `${i} `.repeat(i) }));
const isDeleted = (i: number): boolean => i % 7 === 3;
export const DATA_CUT = ROWS[ROWS.length / 2]!.key;
const DAY_MS = 86_400_000;
/** A collection of this size is stored as separate rows. */
const MEMBERS = range(600).map((i) => `member ${padded(i, 3)}`);

/** For each Redis type: an idempotent command that writes it, a command that reads it, and the reply. */
const REDIS_DATA: readonly { write: string[]; read: string[]; reply: unknown }[] = [
  { write: ['SET', 'old/string', 'text'], read: ['GET', 'old/string'], reply: 'text' },
  {
    write: ['HSET', 'old/hash', 'a', '1', 'b', '2'],
    read: ['HMGET', 'old/hash', 'a', 'b'],
    reply: ['1', '2'],
  },
  {
    write: ['SADD', 'old/set', ...MEMBERS],
    read: ['SMISMEMBER', 'old/set', ...MEMBERS],
    reply: MEMBERS.map(() => 1),
  },
  {
    write: ['ZADD', 'old/zset', ...MEMBERS.flatMap((member, i) => [String(i), member])],
    read: ['ZRANGE', 'old/zset', '0', '-1'],
    reply: MEMBERS,
  },
  {
    write: ['RPUSH', 'old/list', ...MEMBERS],
    read: ['LRANGE', 'old/list', '0', '-1'],
    reply: MEMBERS,
  },
  {
    write: ['XADD', 'old/stream', '1-1', 'f', 'v'],
    read: ['XRANGE', 'old/stream', '-', '+'],
    reply: [['1-1', ['f', 'v']]],
  },
];

export class OldData {
  readonly #run: Run;
  readonly #redis: RedisConnection;
  readonly #expiresAt = Date.now() + DAY_MS;
  #watchToken = '';

  constructor(run: Run, redis: RedisConnection) {
    this.#run = run;
    this.#redis = redis;
  }

  async write(db: Db): Promise<void> {
    const run = this.#run;
    await run.retry('writing rows', () => db.batch(ROWS.map((row) => ({ type: 'put', ...row }))));
    const deleted = ROWS.filter((_, i) => isDeleted(i));
    await run.retry('deleting rows', () =>
      db.batch(deleted.map(({ key }) => ({ type: 'del', key }))),
    );
    await run.retry('writing a TTL row', () =>
      db.put('old/lasting', 'yes', { expiresAt: this.#expiresAt }),
    );
    await run.retry('writing a TTL row', () => db.put('old/expiring', 'yes', { ttlMs: 3000 }));

    const watch = db.watch({ prefix: 'old/watched/' });
    await run.retry('writing a watched row', () => db.put('old/watched/1', ''));
    await watch.next();
    this.#watchToken = watch.token!;
    await watch.return();
    await run.retry('writing a watched row', () => db.put('old/watched/2', ''));

    await this.#redis.retry(async (redis) => {
      for (const { write } of REDIS_DATA) {
        await redis.del(write[1]!);
        await send(redis, write);
      }
      await redis.pexpireat('old/hash', this.#expiresAt);
      await redis.multi().select(3).set('old/string', 'in database 3').select(0).exec();
    });
  }

  async verify(db: Db): Promise<void> {
    const run = this.#run;
    const rows = await run.retry('scanning the old rows', () =>
      db.scan({ prefix: PREFIX }).take(ROWS.length),
    );
    const kept = ROWS.filter((_, i) => !isDeleted(i));
    checkEqual(
      rows.map(({ key, value }) => ({ key, value })),
      kept,
      'the old rows',
    );
    const get = (key: string): Promise<string | undefined> =>
      run.retry(`reading ${key}`, () => db.get(key));
    checkEqual(await get('old/lasting'), 'yes', 'the row with a long TTL');
    await run.until(
      'the row with a short TTL has expired',
      async () => (await get('old/expiring')) === undefined,
    );

    const watch = db.watch({ prefix: 'old/watched/', after: this.#watchToken });
    const { value: change } = await watch.next();
    await watch.return();
    check(
      change?.type === 'put' && change.key === 'old/watched/2',
      () => `an old watch token resumes at ${JSON.stringify(change)}`,
    );
  }

  /** `verifyRedis` then shows that the refused command has changed nothing. */
  async checkCollectionsAreReadOnly(): Promise<void> {
    const reply = await this.#redis.retry((redis) =>
      redis.hset('old/hash', 'a', 'changed').catch((error: unknown) => {
        if (/^ERR /.test((error as Error).message)) return 'refused';
        throw error;
      }),
    );
    checkEqual(reply, 'refused', 'HSET through the old gateway');
  }

  async verifyRedis(): Promise<void> {
    for (const key of ['old/lasting', 'old/hash']) {
      // The leader converts wall time to cluster time, so the stored expiry may differ a little from the requested one.
      const expiresAt = await this.#redis.retry((redis) => redis.pexpiretime(key));
      check(
        Math.abs(expiresAt - this.#expiresAt) < 1000,
        () => `${key} expires at ${expiresAt}, not at ${this.#expiresAt}`,
      );
    }
    for (const { read, reply } of REDIS_DATA) {
      checkEqual(
        await this.#redis.retry((redis) => send(redis, read)),
        reply,
        read.slice(0, 2).join(' '),
      );
    }
    const replies = await this.#redis.retry((redis) =>
      redis.multi().select(3).get('old/string').select(0).exec(),
    );
    checkEqual(replies?.[1]?.[1], 'in database 3', 'the string in Redis database 3');
  }
}

const send = (redis: Redis, [command, ...args]: readonly string[]): Promise<unknown> =>
  redis.call(command!, ...args);
