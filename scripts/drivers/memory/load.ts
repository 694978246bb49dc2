/** The steady load of the memory driver: a fixed mix of operations on a fixed set of keys. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { codeOf, EXPECTED_CODES, type Random, range } from '../chaos/run.js';

const ROUND_MS = 1000;
const TTL_MS = 5000;
/** One value in twenty is large enough for the value log. The mean is about 1,000 bytes. */
const [SMALL_BYTES, LARGE_BYTES, LARGE_ONE_IN] = [750, 6000, 20];
/** The number of keys of one database. */
export const KEYS = 4500;

/** The calls of the load, which an embedded database and a cluster client both have. */
export interface Target {
  get(key: string): unknown;
  put(key: string, value: Buffer, options?: { ttlMs: number }): Promise<unknown>;
  del(key: string): Promise<unknown>;
  /** Reads the key and writes it in one transaction. */
  update(key: string, value: Buffer): Promise<unknown>;
}

interface Transaction {
  get(key: string): unknown;
  put(key: string, value: Buffer): unknown;
}

interface Database extends Omit<Target, 'update'> {
  transaction(body: (transaction: Transaction) => Promise<void>): Promise<unknown>;
}

export function databaseTarget(db: Database): Target {
  return {
    get: (key) => db.get(key),
    put: (key, value, options) => db.put(key, value, options),
    del: (key) => db.del(key),
    update: (key, value) =>
      db.transaction(async (transaction) => {
        await transaction.get(key);
        transaction.put(key, value);
      }),
  };
}

export function redisTarget(redis: Redis): Target {
  return {
    get: (key) => redis.getBuffer(key),
    put: (key, value, options) =>
      options === undefined ? redis.set(key, value) : redis.set(key, value, 'PX', options.ttlMs),
    del: (key) => redis.del(key),
    update: async (key, value) => {
      const replies = await redis.multi().getBuffer(key).set(key, value).exec();
      for (const [error] of replies ?? []) if (error !== null) throw error;
    },
  };
}

export interface LoadPlan {
  readonly prefix: string;
  readonly keys: number;
  /** Operations per second. */
  readonly rate: number;
  readonly durationMs: number;
}

/** Runs the load in rounds of concurrent operations, and returns the share of the planned operations that succeeded. */
export async function runLoad(target: Target, plan: LoadPlan, random: Random): Promise<number> {
  const { prefix, keys, rate, durationMs } = plan;
  // Values are slices of random bytes, so they do not compress.
  const noise = Buffer.from(range(200 * LARGE_BYTES).map(() => random.below(256)));
  const operate = (): unknown => {
    const key = `${prefix}${random.below(keys)}`;
    const length = random.below(LARGE_ONE_IN) === 0 ? LARGE_BYTES : SMALL_BYTES;
    const start = random.below(noise.length - length);
    const value = noise.subarray(start, start + length);
    const kind = random.below(10);
    if (kind < 5) return target.put(key, value);
    if (kind === 5) return target.put(key, value, { ttlMs: TTL_MS });
    if (kind === 6) return target.del(key);
    return kind === 7 ? target.update(key, value) : target.get(key);
  };
  let succeeded = 0;
  const attempt = async (): Promise<void> => {
    try {
      await operate();
      succeeded++;
    } catch (error) {
      if (!EXPECTED_CODES.has(codeOf(error))) throw error;
    }
  };
  const perRound = Math.ceil((rate * ROUND_MS) / 1000);
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    await Promise.all([sleep(ROUND_MS), ...range(perRound).map(attempt)]);
  }
  return succeeded / ((perRound * durationMs) / ROUND_MS);
}
