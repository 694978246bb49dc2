/** Data that the old release writes before the upgrade, and that must read the same afterwards. */

import type { Db } from '../chaos/load.js';
import type { RedisConnection } from '../chaos/redis.js';
import { check, checkEqual, padded, range, type Run } from '../chaos/run.js';
import { RedisData } from './redis-data.js';

const PREFIX = 'old/row/';
const ROWS = range(600).map((i) => ({ key: `${PREFIX}${padded(i, 3)}`, value: `${i} `.repeat(i) }));
const isDeleted = (i: number): boolean => i % 7 === 3;
export const DATA_CUT = ROWS[ROWS.length / 2]!.key;
const DAY_MS = 86_400_000;

export class OldData {
  readonly #run: Run;
  readonly #redis: RedisConnection;
  readonly #redisData = new RedisData('old');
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
    await run.retry('deleting rows', () => db.batch(deleted.map(({ key }) => ({ type: 'del', key }))));
    await run.retry('writing a TTL row', () => db.put('old/lasting', 'yes', { expiresAt: this.#expiresAt }));
    await run.retry('writing a TTL row', () => db.put('old/expiring', 'yes', { ttlMs: 3000 }));

    const watch = db.watch({ prefix: 'old/watched/' });
    await run.retry('writing a watched row', () => db.put('old/watched/1', ''));
    await watch.next();
    this.#watchToken = watch.token!;
    await watch.return();
    await run.retry('writing a watched row', () => db.put('old/watched/2', ''));

    await this.#redisData.write(this.#redis);
    await this.#redis.retry((redis) => redis.multi().select(3).set('old/string', 'in database 3').select(0).exec());
  }

  async verify(db: Db): Promise<void> {
    const run = this.#run;
    const rows = await run.retry('scanning the old rows', () => db.scan({ prefix: PREFIX }).take(ROWS.length));
    const kept = ROWS.filter((_, i) => !isDeleted(i));
    checkEqual(
      rows.map(({ key, value }) => ({ key, value })),
      kept,
      'the old rows',
    );
    const get = (key: string): Promise<string | undefined> => run.retry(`reading ${key}`, () => db.get(key));
    checkEqual(await get('old/lasting'), 'yes', 'the row with a long TTL');
    await run.until('the row with a short TTL has expired', async () => (await get('old/expiring')) === undefined);

    const watch = db.watch({ prefix: 'old/watched/', after: this.#watchToken });
    const { value: change } = await watch.next();
    await watch.return();
    check(
      change?.type === 'put' && change.key === 'old/watched/2',
      () => `an old watch token resumes at ${JSON.stringify(change)}`,
    );
  }

  async verifyRedis(): Promise<void> {
    // The leader converts wall time to cluster time, so the stored expiry may differ a little from the requested one.
    const expiresAt = await this.#redis.retry((redis) => redis.pexpiretime('old/lasting'));
    check(
      Math.abs(expiresAt - this.#expiresAt) < 1000,
      () => `old/lasting expires at ${expiresAt}, not at ${this.#expiresAt}`,
    );
    await this.#redisData.verify(this.#redis);
    const replies = await this.#redis.retry((redis) => redis.multi().select(3).get('old/string').select(0).exec());
    checkEqual(replies?.[1]?.[1], 'in database 3', 'the string in Redis database 3');
  }
}
