/**
 * The rows of one write expire together, however many regions the write spans, and their TTLs start shortly before its
 * commit.
 */

import { expect, it } from 'vitest';
import type { ConnectOptions } from '../../../../src/library/client/index.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

const KEYS = ['a', 'z'];

async function start(options?: ConnectOptions) {
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect(options);
  const { clock } = world.clientEnv();
  const readAfter = async (ms: number) => {
    await world.settled(clock.sleep(ms));
    return (await world.settled(db.getMany(KEYS))).map(text);
  };
  /** Delays the first `count` prewrites of `z` by `ms` each. The result counts all of them. */
  const delayPrewrites = (ms: number, count: number) => {
    const seen = { prewrites: 0 };
    intercept(async (call, handle) => {
      const isOfZ = call.kind === 'prewrite' && text(call.operations[0]?.key) === 'z';
      if (isOfZ && seen.prewrites++ < count) await clock.sleep(ms);
      return handle();
    });
    return seen;
  };
  return { world, db, clock, readAfter, delayPrewrites };
}

const putsOf = (options: { ttlMs: number } | { expiresAt: number }) =>
  KEYS.map((key) => ({ type: 'put', key, value: 'v', ...options }) as const);

it('expires all rows of a batch at once, although one prewrite was delayed', async () => {
  const { world, db, clock, readAfter } = await start();
  intercept(async (call, handle) => {
    if (call.kind === 'prewrite' && text(call.operations[0]?.key) === 'z') await clock.sleep(1500);
    return handle();
  });
  await world.settled(db.batch(KEYS.map((key) => ({ type: 'put', key, value: 'v', ttlMs: 2000 }))));
  expect(await readAfter(0)).toEqual(['v', 'v']);
  expect(await readAfter(1000)).toEqual([undefined, undefined]);
});

it('grants a lease across regions only once, although its prewrite outlasts the TTL', async () => {
  const { world, db, delayPrewrites } = await start();
  const seen = delayPrewrites(1500, 1);
  const take = () => db.batch(putsOf({ ttlMs: 1000 }).map((put) => ({ ...put, ifAbsent: true })));
  await world.settled(take());
  expect(seen.prewrites).toBe(2);
  await expect(world.settled(take())).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});

it('repeats the slow commit of a transaction without its function, and counts once', async () => {
  const { world, db, readAfter, delayPrewrites } = await start();
  delayPrewrites(1500, 1);
  let runs = 0;
  const running = db.transaction(async (txn) => {
    runs++;
    await txn.get('a');
    txn.put('a', 'v', { ttlMs: 1000 });
    txn.add('z', 1, { ttlMs: 1000 });
  });
  await world.settled(running);
  expect([runs, await readAfter(800)]).toEqual([1, ['v', '1']]);
});

it.each([
  ['after three repeats', { ttlMs: 500 }, 10_000, 4],
  ['at once if a repeat could miss the deadline', { ttlMs: 500 }, 2500, 1],
  ['at once if the delay is small beside the TTL', { ttlMs: 60_000 }, 10_000, 1],
  ['at once if its expiry is absolute', { expiresAt: 2 ** 45 }, 10_000, 1],
])('commits a write whose prewrites are all slow %s', async (_, expiry, timeoutMs, prewrites) => {
  const { world, db, delayPrewrites } = await start({ timeoutMs });
  const seen = delayPrewrites(1000, Infinity);
  await world.settled(db.batch(putsOf(expiry)));
  expect(seen.prewrites).toBe(prewrites);
});

it('counts the TTLs of a long transaction from its commit, not from its first read', async () => {
  const { world, db, clock, readAfter } = await start();
  const running = db.transaction(async (txn) => {
    await txn.get('a');
    await clock.sleep(3000);
    for (const key of KEYS) txn.put(key, 'v', { ttlMs: 2000 });
  });
  await world.settled(running);
  expect(await readAfter(1500)).toEqual(['v', 'v']);
  expect(await readAfter(1000)).toEqual([undefined, undefined]);
});
