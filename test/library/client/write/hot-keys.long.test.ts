/** Transactions and atomic operations on a hot key of a cluster. */

import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { inDoubt, intercept } from '../support/intercept.js';

const times = <T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => run(i)));

/** The counter and the order lie in different regions if the cluster is cut at `n`. */
const order = (db: ClusterClient): Promise<number> =>
  db.transaction(async (txn) => {
    const id = Number(text(await txn.get('last')) ?? 0) + 1;
    txn.put('last', String(id));
    txn.put(`order:${id}`, 'tea');
    return id;
  });

it.each([
  { cuts: [], count: 1000, clients: 2 },
  { cuts: ['n'], count: 100, clients: 4 },
])('refuses none of many transactions on one key: %o', async ({ cuts, count, clients }) => {
  const world = await startCluster({ cuts });
  const dbs: ClusterClient[] = [];
  while (dbs.length < clients) dbs.push(await world.connect());
  const ids = await world.settled(times(count, (i) => order(dbs[i % clients] as ClusterClient)));
  expect([new Set(ids).size, Math.max(...ids)]).toEqual([count, count]);
});

const WRITES_OF_A_CROWD: Record<string, (db: ClusterClient, i: number) => Promise<unknown>> = {
  'transactions that read it': order,
  'batches that add to it': (db, i) =>
    db.batch([
      { type: 'add', key: 'last', value: 1 },
      { type: 'put', key: `order:${i}`, value: 'tea' },
    ]),
  'single attempts that add to it': (db, i) =>
    db.update(async (txn) => {
      txn.put(`order:${i}`, (await txn.get('price')) ?? 'tea');
      txn.add('last', 1);
    }),
};

it('refuses no write of separate clients on one key, although the line outlasts their timeout', async () => {
  const [clients, timeoutMs] = [24, 150];
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect();
  await world.settled(order(db));
  const dbs: ClusterClient[] = [];
  while (dbs.length < clients) dbs.push(await world.connect({ timeoutMs }));
  for (const [name, write] of Object.entries(WRITES_OF_A_CROWD)) {
    await world.settled(db.put('last', '0'));
    await world.settled(Promise.all(dbs.map(write)));
    expect(text(await world.settled(db.get('last'))), name).toBe(String(clients));
  }
});

it('commits a transaction on a key to which another client adds without a pause', async () => {
  const world = await startCluster();
  const [db, rival] = [await world.connect(), await world.connect()];
  await world.settled(rival.add('last', 1));
  let [isDone, added] = [false, 1];
  const adding = times(4, async () => {
    for (; !isDone; added++) await rival.add('last', 1);
  });
  await world.settled(order(db).finally(() => (isDone = true)));
  await world.settled(adding);
  expect(text(await world.settled(db.get('last')))).toBe(String(added + 1));
});

it('times out all transactions in line together when the cluster fails', async () => {
  const world = await startCluster();
  const db = await world.connect({ timeoutMs: 1000 });
  await world.settled(db.put('last', '0'));
  const runs = Array.from({ length: 50 }, () => order(db));
  const ends = Promise.allSettled(runs);
  await world.settled(runs[3] as Promise<number>);
  for (const store of [1, 2, 3]) world.kill(store);
  expect((await world.settled(ends, 4000)).at(-1)).toMatchObject({
    reason: { code: 'NOKV_TIMEOUT' },
  });
});

it.each([
  [{}, { value: 5 }],
  [{ outputBytesMax: 0 }, { reason: { code: 'NOKV_TIMEOUT', outcome: 'unknown' } }],
])('applies an add once if its response is lost, with the knobs %o', async (knobs, end) => {
  const world = new SimulatedCluster();
  world.world.simulation = new SeedHooks(knobs, new Prng(1));
  const db = await (await world.start()).connect();
  await world.settled(db.put('n', '0'));
  const undo = intercept(async (call, handle) => {
    const response = await handle();
    if (call.kind !== 'write' || response.outcome !== 'done') return response;
    undo();
    return inDoubt();
  });
  expect(await world.settled(Promise.allSettled([db.add('n', 5)]))).toMatchObject([end]);
  expect(text(await world.settled(db.get('n')))).toBe('5');
});
