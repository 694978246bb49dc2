/**
 * Tests calls that wait behind locks, long queues and dead clients (docs/internals/waiting.md). All times are
 * simulated.
 */

import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import type { ClusterClient, ConnectOptions } from '../../../../src/library/client/index.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { credentialsOf, SecuredWorld } from '../../../server/access/secured-world.js';
import { SimulatedCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { inDoubt, intercept, isCommitOf } from '../support/intercept.js';

const NODES = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.1.1'];
const clientHost = (n: number): string => `10.0.2.${n}`;
const many = <T>(count: number, run: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => run(i));
const putAll = (db: ClusterClient, ...keys: string[]) =>
  db.batch(keys.map((key) => ({ type: 'put', key, value: '0' })));

/** Starts a cluster, and waits until every store knows its identity. */
async function started<World extends SimulatedCluster>(world: World): Promise<World> {
  await world.start();
  await world.until(() => [...world.nodes.values()].every(({ store }) => store.regions.cluster.record.identity !== 0));
  return world;
}

/** Connects clients with this round trip. `first` is the number of the first one among all clients of the world. */
async function distantClients(
  world: SimulatedCluster,
  count: number,
  roundTripMs: number,
  options: ConnectOptions,
  first = 1,
) {
  const dbs: ClusterClient[] = [];
  while (dbs.length < count) dbs.push(await world.connect(options));
  await world.settled(Promise.all(dbs.map((db) => db.put('last', '0'))));
  const link = {
    delayUs: roundTripMs * 500,
    jitterUs: 0,
    bytesPerUs: 100,
    lossPerMille: 0,
    isSteady: true,
  };
  for (const host of many(count, (i) => clientHost(first + i))) {
    for (const node of NODES) world.net.link(host, node).options = world.net.link(node, host).options = link;
  }
  return dbs;
}

/** Starts a batch of the keys `a` and `z` whose commit takes `ms`. Resolves when its locks exist. */
async function lockFor(world: SimulatedCluster, ms: number): Promise<void> {
  const db = await world.connect({ timeoutMs: 60_000 });
  let isLocked = false;
  intercept(async (call, handle) => {
    if (!isLocked && isCommitOf(call, 'a')) {
      isLocked = true;
      await world.nap(ms);
    }
    return handle();
  });
  putAll(db, 'a', 'z').catch(() => undefined);
  await world.until(() => isLocked);
}

it('passes the puts of many distant clients together when a lock ends', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const dbs = await distantClients(world, 30, 50, { timeoutMs: 1000 });
  await lockFor(world, 200);
  await world.settled(Promise.all(dbs.map((db) => db.put('a', '1'))));
  expect(text(await world.settled(dbs[0]!.get('a')))).toBe('1');
});

it('keeps the writes that have met a lock under flow control', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'], stores: [1] }));
  const [db, other] = [await world.connect(), await world.connect()];
  let [isLocked, repeated, repeatedMax] = [false, 0, 0];
  intercept(async (call, handle) => {
    if (!isLocked && call.kind === 'resolve' && call.step.startsWith('commit')) {
      isLocked = true;
      await world.nap(300);
    } else if (call.kind === 'write' && call.holder !== undefined) {
      repeatedMax = Math.max(repeatedMax, ++repeated);
      await world.nap(200);
      repeated--;
    }
    return handle();
  });
  const deleting = other.batch([
    { type: 'deleteRange', start: 'a', end: 'c' },
    { type: 'put', key: 'z', value: '' },
  ]);
  await world.until(() => isLocked);
  const puts = many(2 * RUNNING_MAX, (i) => db.put(`b${i}`, ''));
  await world.settled(Promise.all([deleting, ...puts]));
  expect(repeatedMax).toBeGreaterThan(0);
  expect(repeatedMax).toBeLessThanOrEqual(RUNNING_MAX);
});

it('does not wait for dead writers one after another', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const dying = await distantClients(world, 30, 1, {});
  const db = await world.connect({ timeoutMs: 1500 });
  await lockFor(world, 200);
  void Promise.allSettled(dying.map((one) => one.put('a', '1')));
  await world.settled(world.nap(100));
  for (const i of dying.keys()) world.machineAt(clientHost(i + 1)).die({ kind: 'power', policy: { seed: 1 } });
  await world.settled(putAll(db, 'a', 'y'));
  expect(text(await world.settled(db.get('y')))).toBe('0');
});

it.each(['b', 'y'])('writes the key %s while a batch of it waits for the lock of another key', async (key) => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const [db, waiter] = [await world.connect({ timeoutMs: 1000 }), await world.connect()];
  await lockFor(world, 15_000);
  putAll(waiter, 'a', 'b', key).catch(() => undefined);
  await world.settled(world.nap(100));
  await world.settled(db.put('b', '1'));
  expect(text(await world.settled(db.get('b')))).toBe('1');
});

it('keeps a line that outlasts the timeout of its calls through a split', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const dbs = await distantClients(world, 24, 20, { timeoutMs: 1000 });
  const admin = new ClusterAdmin(world.addresses, { env: world.clientEnv() });
  const splitting = world.nap(1300).then(() => admin.split(Buffer.from('g')));
  const batches = dbs.map((db, i) =>
    db.batch([
      { type: 'add', key: 'last', value: 1 },
      { type: 'put', key: `order:${i}`, value: 'tea' },
    ]),
  );
  await world.settled(Promise.all([splitting, ...batches]), 60_000);
  expect(text(await world.settled(dbs[0]!.get('last')))).toBe('24');
});

it('gives a turn to a user who may not write a row that the transaction reads', async () => {
  const world = await started(new SecuredWorld({ cuts: ['n', 't'] }));
  await world.addAccounts({ shop: { read: ['vat'], write: ['last', 'order:'] } });
  const dbs = await distantClients(world, 20, 20, { ...credentialsOf('shop'), timeoutMs: 1000 }, 2);
  const orders = dbs.map((db, i) =>
    db.transaction(
      async (txn) => {
        txn.put(`order:${i}`, (await txn.get('vat')) ?? 'tea');
        txn.add('last', 1);
      },
      { isolation: 'serializable' },
    ),
  );
  await world.settled(Promise.all(orders), 60_000);
  expect(text(await world.settled(dbs[0]!.get('last')))).toBe('20');
});

it('commits the transactions of one client that only add, however long their line is', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const [db] = (await distantClients(world, 1, 50, { timeoutMs: 1000 })) as [ClusterClient];
  const orders = many(60, (i) =>
    db.transaction((txn) => {
      txn.add('last', 1);
      txn.put(`order:${i}`, 'tea');
    }),
  );
  await world.settled(Promise.all(orders), 120_000);
  expect(text(await world.settled(db.get('last')))).toBe('60');
});

it('applies each waiting write once although replies are lost', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['n'] }));
  const dbs = await distantClients(world, 10, 1, {});
  await lockFor(world, 200);
  let replies = 0;
  intercept(async (call, handle) => {
    const response = await handle();
    return (call.kind === 'write' || call.kind === 'reserve') && replies++ % 3 === 0 ? inDoubt() : response;
  });
  const add = { type: 'add', key: 'a', value: 1 } as const;
  const writes = dbs.map((db, i) => db.batch(i % 2 === 0 ? [add] : [add, { ...add, key: 'z' }]));
  await world.settled(Promise.all(writes));
  expect((await world.settled(dbs[0]!.getMany(['a', 'z']))).map(text)).toEqual(['10', '5']);
});

it.each([6, 1])(
  'lets the queue consumers of %d clients record each job under a new key in an earlier region',
  async (clients) => {
    const prefix = 'done/';
    const world = await started(new SimulatedCluster({ cuts: ['m', 't'] }));
    const dbs = await distantClients(world, clients, 2, {});
    const jobs = many(60, (i) => String(970 + i).padStart(4, '0'));
    await world.settled(putAll(dbs[0]!, ...jobs.map((job) => `q/${job}`)));
    const takeOne = (db: ClusterClient) =>
      db.transaction(async (txn) => {
        for await (const { key } of txn.scan({ prefix: 'q/', limit: 1 })) {
          txn.del(key);
          txn.put(prefix + text(key).slice(2), '');
          return true;
        }
        return false;
      });
    const consume = async (i: number): Promise<number> => {
      let taken = 0;
      while (await takeOne(dbs[i % clients]!)) taken++;
      return taken;
    };
    const counts = await world.settled(Promise.all(many(24, consume)));
    expect(counts.reduce((sum, taken) => sum + taken)).toBe(jobs.length);
    expect(await world.settled(dbs[0]!.count({ prefix }))).toBe(jobs.length);
  },
);

it('reserves the range of a moving key for a user who may write nothing around it', async () => {
  const world = await started(new SecuredWorld({ cuts: ['m', 't'] }));
  await world.addAccounts({ shop: { read: ['cost'], write: ['last', 'done/', 'q/'] } });
  const dbs = await distantClients(world, 6, 2, credentialsOf('shop'), 2);
  const jobs = many(60, (i) => String.fromCharCode(0x30 + i));
  await world.settled(putAll(dbs[0]!, ...jobs.map((job) => `q/${job}`)));
  const takeOne = (db: ClusterClient) =>
    db.transaction(
      async (txn) => {
        await txn.get('cost');
        const [job] = await txn.scan({ prefix: 'q/', limit: 1 }).take(1);
        if (job === undefined) return false;
        txn.del(job.key);
        txn.put(`done/${text(job.key).slice(2)}`, '');
        return true;
      },
      { isolation: 'serializable', retries: 5 },
    );
  const consume = async (i: number): Promise<void> => {
    while (await takeOne(dbs[i % dbs.length]!));
  };
  await world.settled(Promise.all(many(24, consume)), 600_000);
  expect(await world.settled(dbs[0]!.count({ prefix: 'done/' }))).toBe(jobs.length);
});

it('reserves no range for a transaction that loses once on a key which it has not touched before', async () => {
  const world = await started(new SimulatedCluster({ cuts: ['t'] }));
  const [db, rival] = [await world.connect({}), await world.connect({})];
  const keys = ['account', 'limits'];
  let attempts = 0;
  const hasPassed = db.transaction(
    async (txn) => {
      await txn.getMany(keys.slice(0, attempts + 1));
      txn.put('account', '');
      const writing = rival.put(keys[attempts++] ?? 'billing', '').then(() => true);
      return Promise.race([writing, world.nap(300).then(() => false)]);
    },
    { isolation: 'serializable' },
  );
  expect([await world.settled(hasPassed), attempts]).toEqual([true, 3]);
});
