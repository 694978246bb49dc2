/** A cluster starts with one region and splits it as it grows, without disturbing clients. */

import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { repetitions } from '../../support/depth.js';
import { startCluster, timesOf } from '../../support/simulated-cluster.js';
import { whileMoneyMoves } from './support/money.js';

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** Fewer ticks make the long waits for automatic splits cheaper. */
const SLOW_TICKS = { times: timesOf(200), pd: { times: timesOf(200) } };
const SEEDS = Array.from({ length: repetitions(1, 4) }, (_, i) => 103 + i);

it.each(SEEDS)('is split while clients scan and move money, seed %i', async (seed) => {
  const world = await startCluster({ seed });
  const db = await world.connect();
  const env = world.clientEnv();
  await whileMoneyMoves(world, db, async () => {
    for (const cut of ['k100', 'k050', 'k150', 'k020']) {
      await world.pass(500);
      await world.settled(new ClusterAdmin(world.addresses, { env }).split(Buffer.from(cut)));
    }
  });
  expect(world.regions()).toBe(5);
  await world.settled(db.close());
});

it('splits a large region automatically', async () => {
  const world = await startCluster({ seed: 22, regionBytes: 200_000, ...SLOW_TICKS });
  const db = await world.connect();
  const value = 'x'.repeat(1000);
  for (let i = 0; i < 1000; i += 50) {
    const rows = Array.from({ length: 50 }, (_, j) => `k${String((i + j) * 7919).padStart(8, '0')}`);
    await world.settled(db.batch(rows.map((key) => ({ type: 'put', key, value }))));
  }
  await world.pass(120_000);
  expect(world.regions()).toBeGreaterThan(4);
  expect(await world.settled(db.scan({ keysOnly: true }).take(2000))).toHaveLength(1000);
  await world.settled(db.close());
});

it('does not split a busy defined collection from its indexes', async () => {
  const world = await startCluster({ seed: 24, regionRows: 40, ...SLOW_TICKS });
  const options = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
  const db = await world.connect();
  const users = await world.settled(db.define<string, { email: string }>('users', options));
  await world.settled(users.index('email', { fields: ['email'], unique: true }));
  // A put reads and writes about six rows, so the load is about 2.5 times the limit, and lasts 50 seconds.
  for (let i = 0; i < 840; i++) {
    await world.settled(Promise.all([users.put(`u${i % 100}`, { email: `${i}@x` }), world.nap(60)]));
  }
  expect(world.regions()).toBe(1);
  await world.settled(db.close());
});

it('splits a busy region automatically where its traffic is, but not for a single hot row', async () => {
  const world = await startCluster({ seed: 23, regionRows: 100, ...SLOW_TICKS });
  const db = await world.connect();
  const keys = Array.from({ length: 100 }, (_, i) => `k${i}`);
  await world.settled(db.batch([...keys, 'a', 'b'].map((key) => ({ type: 'put', key, value: '' }))));
  // The client reads 200 rows a second, which is twice the limit of a region.
  const read = async (names: readonly string[]): Promise<void> => {
    let isOver = false;
    const reading = (async () => {
      for (let i = 0; !isOver; i = (i + 1) % names.length) await Promise.all([db.get(names[i] ?? ''), world.nap(5)]);
    })();
    await world.pass(40_000);
    isOver = true;
    await world.settled(reading);
  };
  await read(['k50']);
  expect(world.regions()).toBe(1);
  await read(keys);
  expect(world.regions()).toBeGreaterThan(1);
  const statuses = await world.settled(world.admin().statuses());
  const starts = [...statuses.values()].flatMap((one) => one?.regions ?? []).map(({ start }) => start);
  expect(starts.map(text).filter((start) => start !== '' && start < 'k3')).toEqual([]);
  await world.settled(db.close());
});

it('leaves nothing behind after a failed split', async () => {
  const world = await startCluster({ seed: 31, regionBytes: 200_000, ...SLOW_TICKS });
  const db = await world.connect();
  const env = world.clientEnv();
  const split = (key: string) => new ClusterAdmin(world.addresses, { env }).split(Buffer.from(key));
  const known = async (): Promise<Set<number>> => {
    const statuses = await world.settled(new ClusterAdmin(world.addresses, { env }).statuses());
    return new Set([...statuses.values()].flatMap((one) => one?.regions ?? []).map((one) => one.regionId));
  };
  await world.settled(db.put('a', '1'));
  // Only one of several splits at the same key can succeed.
  const ends = await world.settled(Promise.allSettled(['d', 'd', 'd', 'e'].map(split)));
  expect(ends.filter(({ status }) => status === 'fulfilled').length).toBeGreaterThan(0);
  expect((await known()).size).toBe(world.regions());
  // While a node is down, a large region is not split, however often the split is tried.
  const count = world.regions();
  world.kill(3);
  const value = 'x'.repeat(1000);
  for (let i = 0; i < 10; i++) {
    const keys = Array.from({ length: 50 }, (_, j) => `k${i * 50 + j}`);
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value }))));
  }
  await world.pass(60_000);
  expect((await known()).size).toBe(count);
  await world.settled(db.close());
});

it('waits with a split until the region has a leader again', async () => {
  const world = await startCluster({ seed: 41 });
  const db = await world.connect();
  await world.settled(db.put('a', '1'));
  const env = world.clientEnv();
  const leader = [...world.nodes].find(([, { store }]) => [...store.peers][0]?.isLeader)?.[0] ?? 0;
  world.kill(leader);
  await world.restart(leader);
  expect([...world.nodes.values()].some(({ store }) => [...store.peers][0]?.isLeader)).toBe(false);
  await world.settled(new ClusterAdmin(world.addresses, { env }).split(Buffer.from('m')));
  expect(world.regions()).toBe(2);
  await world.settled(db.close());
});
