/** What a cluster adds to the conformance suite: its refusals, the limits and permissions of range deletes, and old snapshots. */
import { expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import type { ClusterClient } from '../../src/client/index.js';
import { SeedHooks } from '../../src/sim/hooks.js';
import { SecuredWorld, SECRET } from '../node/access/secured-world.js';
import { FakeCluster } from './fake-cluster.js';
import { text } from './intercept.js';
import { SplitWorld } from './split-world.js';

const fill = (db: ClusterClient, keys: Iterable<string>): Promise<void> =>
  db.batch(Array.from(keys, (key) => ({ type: 'put', key, value: 'v' })));

it('names the replacement of a call or an option that only the embedded database has', async () => {
  const db = await new FakeCluster(1).start().then((cluster) => cluster.connect());
  const call = (target: object, method: string) => () =>
    (target as Record<string, () => unknown>)[method]?.();
  for (const target of [db, db.collection('a'), db.begin(), db.collection('a').begin()]) {
    expect(call(target, 'iterator')).toThrow('Cannot use iterator on a cluster: use scan');
  }
  expect(call(db, 'backup')).toThrow('nokv backup create');
  const version = { version: 1 } as object;
  const reason = 'a cluster orders writes by itself';
  await expect(db.get('a', version)).rejects.toThrow(reason);
  await expect(db.deleteRange('a', 'b', version)).rejects.toThrow(reason);
  await expect(db.begin().commit(version)).rejects.toThrow(reason);
  expect(() => db.scan(version)).toThrow(reason);
  expect(() => db.begin({ readVersion: 1 } as object)).toThrow(reason);
});

it('refuses range deletes before cluster version 2, and still clears', async () => {
  const cluster = await new FakeCluster(1).start();
  const db = await cluster.connect();
  await cluster.rpc.settled(fill(db, 'ab'));
  const refusal = { code: 'NOKV_REFUSED', outcome: 'none' };
  await expect(cluster.rpc.settled(db.deleteRange('a', 'z'))).rejects.toMatchObject(refusal);
  const clearing = db.update((txn) => txn.clear());
  await expect(cluster.rpc.settled(clearing)).rejects.toMatchObject(refusal);
  await cluster.rpc.settled(db.clear());
  expect(await cluster.rpc.settled(db.count())).toBe(0);
});

it.each([[[]], [['n']]])('refuses too large a range delete as a whole, cut at %j', async (cuts) => {
  const world = new SplitWorld(1, cuts);
  world.world.simulation = new SeedHooks({ clearRowsMax: 3 }, new Prng(1));
  const db = await (await world.start()).connect();
  const program = async (): Promise<void> => {
    // This is the first call of a client that has connected while the cluster was starting.
    await db.deleteRange('a', 'z');
    await fill(db, 'auvwxy');
    // The knob limits only applied rows, and this read waits for the secondary locks.
    expect(await db.count()).toBe(6);
    const refusal = { code: 'NOKV_INVALID', outcome: 'none' };
    await expect(db.deleteRange('a', 'z')).rejects.toMatchObject(refusal);
    await expect(db.transaction((txn) => txn.clear())).rejects.toMatchObject(refusal);
    const ranges = Array.from({ length: 1001 }, (_, i) => ({ start: `r${i}a`, end: `r${i}b` }));
    const steps = ranges.map((range) => ({ type: 'deleteRange', ...range }) as const);
    await expect(db.batch(steps)).rejects.toMatchObject(refusal);
    const tooMany = db.update((txn) =>
      ranges.forEach((one) => txn.deleteRange(one.start, one.end)),
    );
    await expect(tooMany).rejects.toMatchObject({ code: 'NOKV_TXN_TOO_LARGE' });
    expect(await db.count()).toBe(6);
    // Overlapping ranges count their rows once.
    await db.batch(['x', 'w'].map((end) => ({ type: 'deleteRange', start: 'u', end })));
    await fill(db, 'uv');
    await db.clear();
    expect(await db.count()).toBe(0);
  };
  await world.settled(program());
});

it('lets a user delete only ranges within its grants', async () => {
  const world = await new SecuredWorld(1, ['app/m']).start();
  await world.addAccounts({ app: { write: ['app/'], read: ['shared/'] } });
  const [root, db] = [await world.connect({ secret: SECRET }), await world.connectAs('app')];
  const program = async (): Promise<void> => {
    await fill(root, ['app/a', 'app/z', 'shared/a']);
    const denied = { code: 'NOKV_DENIED' };
    await expect(db.deleteRange('app/', 'b')).rejects.toMatchObject(denied);
    await expect(db.update((txn) => txn.clear({ prefix: 'shared/' }))).rejects.toMatchObject(
      denied,
    );
    const snapshot = await db.snapshot();
    await db.update((txn) => txn.clear({ prefix: 'app/' }));
    expect([await root.count(), await db.count({ prefix: 'app/', snapshot })]).toEqual([1, 2]);
  };
  await world.settled(program());
});

it('keeps a snapshot beyond the history window, until it is closed', async () => {
  const times = { tickMs: 250, electionTicks: 6, heartbeatTicks: 2, hibernateTicks: 10 };
  const world = new SplitWorld(1, ['n'], { times });
  world.world.simulation = new SeedHooks({ historyMs: 30_000 }, new Prng(1));
  const db = await (await world.start()).connect();
  const overwrite = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      await world.settled(db.put('z', 'later'));
      await world.world.run(30_000);
    }
  };
  await world.settled(db.put('z', 'first'));
  const snapshot = await world.settled(db.snapshot());
  await overwrite();
  expect(text(await world.settled(db.get('z', { snapshot })))).toBe('first');
  const scan = db.scan({ snapshot });
  snapshot.close();
  await overwrite();
  await expect(world.settled(scan.next())).rejects.toMatchObject({ code: 'NOKV_HISTORY_GONE' });
});
