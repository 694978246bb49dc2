/**
 * What a cluster adds to the conformance suite: its refusals, the limits and permissions of range deletes, and old
 * snapshots.
 */

import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { SecuredWorld, SECRET } from '../../server/access/secured-world.js';
import { SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';
import { FakeCluster } from './support/fake-cluster.js';
import { intercept } from './support/intercept.js';

const fill = (db: ClusterClient, keys: Iterable<string>): Promise<void> =>
  db.batch(Array.from(keys, (key) => ({ type: 'put', key, value: 'v' })));

it('lacks the methods of the embedded database, and gives the reason for its options', async () => {
  const db = await new FakeCluster(1).start().then((cluster) => cluster.connect());
  // Programs test for these methods to tell the shapes apart, as in `db.compact?.()`.
  const methods = ['iterator', 'versions', 'backup', 'ingest', 'flush', 'compact', 'stats'];
  for (const target of [db, db.collection('a'), db.begin(), db.collection('a').begin()]) {
    expect(methods.filter((name) => name in target)).toEqual([]);
  }
  const version = { version: 1 } as object;
  const reason = 'a cluster orders writes by itself';
  await expect(db.get('a', version)).rejects.toThrow(reason);
  await expect(db.deleteRange('a', 'b', version)).rejects.toThrow(reason);
  await expect(db.begin().commit(version)).rejects.toThrow(reason);
  expect(() => db.scan(version)).toThrow(reason);
  expect(() => db.begin({ readVersion: 1 } as object)).toThrow(reason);
});

it.each([[[]], [['n']]])('refuses too large a range delete as a whole, cut at %j', async (cuts) => {
  const world = new SimulatedCluster({ cuts });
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
    const tooMany = db.update((txn) => ranges.forEach((one) => txn.deleteRange(one.start, one.end)));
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

describe('on a cluster with many regions', () => {
  const times = timesOf(250);
  const world = new SimulatedCluster({ cuts: ['e', 'i', 'm', 'q'], stores: [1], times });
  let db: ClusterClient;
  beforeAll(async () => {
    world.world.simulation = new SeedHooks({ clearRowsMax: 40 }, new Prng(1));
    db = await (await world.start()).connect();
  });
  beforeEach(() => world.settled(db.clear()));
  const keysOf = (letters: string, count: number): string[] =>
    Array.from(letters).flatMap((letter) => Array.from({ length: count }, (_, i) => `${letter}${i}`));

  it('refuses a range delete whose rows in all regions together are too many', async () => {
    const kinds = new Set<string>();
    const program = async (): Promise<void> => {
      await fill(db, keysOf('afjnr', 33));
      intercept((call, handle) => (kinds.add(call.kind), handle()));
      const refusal = { code: 'NOKV_INVALID', outcome: 'none' };
      await expect(db.deleteRange('a', 'z')).rejects.toMatchObject(refusal);
      await expect(db.update((txn) => txn.clear())).rejects.toMatchObject(refusal);
      expect(kinds).not.toContain('prewrite');
      await db.deleteRange('a2', 'z');
      expect(await db.count()).toBe(12);
    };
    await world.settled(program());
  });

  it.each([
    ['deleteRange in one region', () => db.deleteRange('a', 'b')],
    ['deleteRange in two regions', () => db.deleteRange('a', 'g')],
    ['a transaction', () => db.update((txn) => txn.clear({ lt: 'g' }))],
    ['clear', () => db.clear({ lt: 'g' })],
  ])('is not starved by transactions that keep the range locked: %s', async (_, deleteAll) => {
    const writer = await world.connect();
    let [batches, isOver] = [0, false];
    const write = async (own: number): Promise<void> => {
      await world.nap(own / 2);
      // The writers end by themselves, so that a starved delete fails the test quickly.
      for (; !isOver && batches < 300; batches++) await fill(writer, [`a${own}`, `f${own}`]);
    };
    const program = async (): Promise<void> => {
      await db.put('a', 'old');
      const writing = Promise.all(Array.from({ length: 8 }, (_none, own) => write(own)));
      await world.nap(10);
      await deleteAll();
      isOver = true;
      await writing;
      expect(await db.has('a')).toBe(false);
      expect(batches).toBeLessThan(300);
    };
    await world.settled(program());
  });

  it('reports only rows that existed to a watcher, and finishes before close', async () => {
    const other = await world.connect();
    const program = async (): Promise<void> => {
      await fill(db, 'cr');
      await db.count();
      const watch = db.watch();
      await db.put('z', 'start');
      const txn = other.begin();
      txn.deleteRange('n', 's');
      await Promise.all([other.deleteRange('a', 'k'), txn.commit(), other.close()]);
      await db.deleteRange('a', 's');
      await db.put('z', 'end');
      const deleted: (string | undefined)[] = [];
      for await (const change of watch) {
        if (change.type === 'put' && text(change.value) === 'start') deleted.length = 0;
        else if (change.type === 'put' && text(change.value) === 'end') break;
        else if (change.type === 'del') deleted.push(text(change.key));
      }
      expect(deleted.sort()).toEqual(['c', 'r']);
    };
    await world.settled(program());
  });

  it('does not fetch the rows that a transaction has deleted', async () => {
    let rows = 0;
    const program = async (): Promise<void> => {
      await fill(db, [...keysOf('b', 400), 'a', 'c']);
      intercept(async (_, handle) => {
        const response = await handle();
        if (response.result?.kind === 'scan') rows += response.result.rows.length;
        return response;
      });
      const txn = db.begin();
      txn.clear({ prefix: 'b' });
      for (const reverse of [false, true]) expect(await txn.scan({ reverse }).take(9)).toHaveLength(2);
      txn.rollback();
      expect(rows).toBeLessThan(400);
    };
    await world.settled(program());
  });
});

it('lets a user delete only ranges within its grants', async () => {
  const world = await new SecuredWorld({ cuts: ['app/m'] }).start();
  await world.addAccounts({ app: { write: ['app/'], read: ['shared/'] } });
  const [root, db] = [await world.connect({ secret: SECRET }), await world.connectAs('app')];
  const program = async (): Promise<void> => {
    await fill(root, ['app/a', 'app/z', 'shared/a']);
    const denied = { code: 'NOKV_DENIED' };
    await expect(db.deleteRange('app/', 'b')).rejects.toMatchObject(denied);
    await expect(db.update((txn) => txn.clear({ prefix: 'shared/' }))).rejects.toMatchObject(denied);
    const snapshot = await db.snapshot();
    await db.update((txn) => txn.clear({ prefix: 'app/' }));
    expect([await root.count(), await db.count({ prefix: 'app/', snapshot })]).toEqual([1, 2]);
  };
  await world.settled(program());
});

it('keeps a snapshot beyond the history window, until it is closed', async () => {
  const times = timesOf(250, 10);
  const world = new SimulatedCluster({ cuts: ['n'], times });
  world.world.simulation = new SeedHooks({ historyMs: 30_000 }, new Prng(1));
  const db = await (await world.start()).connect();
  const overwrite = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      await world.settled(db.put('z', 'later'));
      await world.pass(30_000);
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
