/**
 * The workloads of bench:dead-rows. Each prepares its rows, and returns the function that runs the operation with a
 * given number. That function returns a number for what it has read. The other rows are in the table `orders`, which
 * sorts between `audit` and `queue`.
 */

import { randomBytes } from 'node:crypto';
import { below, randomOf } from '../app-reads/data-sets.mjs';

const JOBS = 100;
const ACTIVE_SESSIONS = 2000;
const CACHE_KEYS = 5000;
const CACHE_VALUE_BYTES = 16_384;
const SWEEP_OPERATIONS = 1000;
const MINUTE_MS = 60_000;

export const keyOf = (i) => String(i).padStart(10, '0');
/** Returns distinct keys in a scattered order, like random tokens. */
const tokenOf = (i) => keyOf(Math.imul(i, 0x9e3779b1) >>> 0);

/** Returns a function that gives values which do not compress, without the cost of generating each. */
export function valuesOf(bytes) {
  const pool = randomBytes(2 ** 22);
  let at = 0;
  return () => pool.subarray((at = (at + bytes) % (pool.length - bytes)), at + bytes);
}

async function queue(db) {
  const [jobs, audit, value] = [await db.table('queue'), await db.table('audit'), valuesOf(50)];
  for (let i = 0; i < JOBS; i++) await jobs.put(keyOf(i), value());
  return async (i) => {
    await jobs.put(keyOf(JOBS + i), value());
    const first = await jobs.first();
    await jobs.del(first.key);
    await audit.put('last', first.value);
    return Number(first.key);
  };
}

async function sessions(db) {
  const [table, value, random] = [await db.expiring('sessions'), valuesOf(300), randomOf(1)];
  return async (i) => {
    if (i % SWEEP_OPERATIONS === 0) await table.sweep?.();
    const newest = Math.floor(i / 10);
    const age = i % 10 === 0 ? 0 : below(random, Math.min(newest + 1, ACTIVE_SESSIONS));
    const key = tokenOf(newest - age);
    const found = table.get(key);
    await table.put(key, found ?? value(), 30 * MINUTE_MS);
    return found?.length ?? 0;
  };
}

async function cache(db) {
  const [table, value, random] = [await db.expiring('cache'), valuesOf(CACHE_VALUE_BYTES), randomOf(2)];
  return async (i) => {
    if (i % SWEEP_OPERATIONS === 0) await table.sweep?.();
    const key = tokenOf(below(random, CACHE_KEYS));
    const found = table.get(key);
    if (found === undefined) await table.put(key, value(), MINUTE_MS);
    return found?.length ?? 0;
  };
}

export const WORKLOADS = { queue, sessions, cache };
