/**
 * Calls with extreme arguments. Each may be refused with a clear error, but no store may stop, and an accepted row must
 * be readable.
 */

import { hasCode } from '../../../base/errors.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import type { ClusterClient } from '../../../library/client/index.js';
import { pick } from '../pick.js';
import { Violation } from '../violation.js';
import type { ApiRun } from './api-run.js';

const PAUSE_MS = 250;
const NUMBERS = [
  ...[0, 1, -1, 0.5, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 41, 2 ** 48, 2 ** 52],
  ...[Number.MAX_SAFE_INTEGER, Number.MAX_VALUE, Infinity, Number.NaN],
];
/** A row with a TTL or an expiry time from here on outlives every run. */
const FOREVER_MS = 2 ** 41;

type Call = (db: ClusterClient, key: string, number: number, random: Prng) => Promise<unknown>;

const expiryOf = (random: Prng, ms: number) => pick(random, { ttlMs: ms }, { expiresAt: ms });
const pastOf = (random: Prng, ms: number) => pick(random, { asOf: ms }, { staleMs: ms });

/** The keys begin with "x". Their partners, which begin with "b", lie in another region. */
const CALLS: readonly Call[] = [
  async (db, key, ms, random) => {
    await db.put(key, '', expiryOf(random, ms));
    if (ms >= FOREVER_MS) await mustExist(db, key);
  },
  async (db, key, ms, random) => {
    const keys = pick(random, [key], [`b${key}`, key]);
    await db.update((txn) => {
      for (const one of keys) txn.put(one, '', expiryOf(random, ms));
    });
    if (ms >= FOREVER_MS) await mustExist(db, key);
  },
  async (db, key, _, random) => {
    const long = key.padEnd(pick(random, 1000, 1000, KEY_BYTES_MAX + 1), '\0');
    const value = new Uint8Array(pick(random, 0, 1, 5000));
    await db.batch([`b${key}`, long].map((one) => ({ type: 'put', key: one, value })));
    await mustExist(db, long);
    await db.del(long);
  },
  (db, key, ms, random) => db.getMany(['b', key], pastOf(random, ms)),
  (db, _, ms, random) => db.count({ prefix: 'x', ...pastOf(random, ms) }),
  async (db, key, limit) => db.scan({ gte: key, lt: 'y', limit }).take(3),
  (db, key) => db.count({ gt: key, lt: 'b' }),
  (db, _, __, random) => db.get(pick(random, '', '\0', 'x'.repeat(KEY_BYTES_MAX))),
  (db) => Promise.all([db.batch([]), db.getMany([]), db.update(() => undefined)]),
  (db, key, retries) => db.transaction((txn) => txn.has(key), { retries }),
  (db, key, timeoutMs) => db.update((txn) => txn.has(key), { timeoutMs }),
];

export function startExtremes(api: ApiRun): void {
  api.run.startUser('extremes', async (actor) => {
    const { random } = actor;
    const db = await api.connect(actor);
    for (let i = 0; !api.isOver; i++) {
      const call = pick(random, ...CALLS);
      const number = pick(random, ...NUMBERS);
      await api.attempt(() => call(db, `x${i}`, number, random).catch(unlessRefused));
      await api.pause(actor, PAUSE_MS);
    }
    await db.close();
  });
}

async function mustExist(db: ClusterClient, key: string): Promise<void> {
  if (await db.has(key)) return;
  throw new Violation('fresh-reads', `${key.slice(0, 10)} was acknowledged, and is absent`);
}

/** Rethrows every error that is not the refusal of an argument. The product words its refusals as "Cannot ...". */
function unlessRefused(error: unknown): void {
  const isOfArgument = error instanceof TypeError || error instanceof RangeError;
  if (isOfArgument && error.message.startsWith('Cannot ') && !error.message.includes('properties')) {
    return;
  }
  if (!hasCode(error, 'NOKV_INVALID') && !hasCode(error, 'NOKV_TXN_EXPIRED')) throw error;
}
