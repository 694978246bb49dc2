/** A cluster transaction judges the expiry of its own writes at the time of its snapshot, as an embedded one does. */

import { describe, expect, it } from 'vitest';
import type { ClusterTransaction } from '../../../../src/library/client/index.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

const HOUR_MS = 3_600_000;

describe.each([
  ['one region', []],
  ['two regions', ['n']],
])('a transaction on %s', (_, cuts) => {
  async function start() {
    const world = await startCluster({ cuts });
    const db = await world.connect();
    const nowMs = world.clientEnv().clock.nowMs();
    const run = <T>(work: (txn: ClusterTransaction) => T | Promise<T>): Promise<T> =>
      world.settled(db.transaction(work));
    const [past, future] = [{ expiresAt: nowMs - HOUR_MS }, { expiresAt: nowMs + HOUR_MS }];
    return { world, db, run, past, future };
  }

  it('does not see its own writes that have expired, even in its first read', async () => {
    const { world, db, run, past, future } = await start();
    await world.settled(db.put('a', 'stored'));
    const keysOf = async (txn: ClusterTransaction, options: object) =>
      (await txn.scan(options).take(9)).map(({ key }) => text(key));
    const reads: [(txn: ClusterTransaction) => Promise<unknown>, unknown][] = [
      [(txn) => txn.get('a'), undefined],
      [(txn) => txn.has('a'), false],
      [(txn) => txn.getEntry('b'), undefined],
      [async (txn) => (await txn.getMany(['a', 'y', 'z'])).map(text), [undefined, '3', '4']],
      [(txn) => keysOf(txn, { limit: 1 }), ['y']],
      [(txn) => keysOf(txn, { keysOnly: true, reverse: true }), ['z', 'y']],
    ];
    for (const [read, expected] of reads) {
      const found = await run(async (txn) => {
        txn.put('a', '1', past);
        txn.add('b', 2, past);
        txn.put('y', '3', future);
        txn.put('z', '4', { ...past, ttlMs: HOUR_MS });
        const result = await read(txn);
        txn.rollback();
        return result;
      });
      expect(found).toEqual(expected);
    }
  });

  it.each(['never', 'before', 'after'])('updates them as absent if it reads %s', async (when) => {
    const { world, db, run, past, future } = await start();
    const [keys, expected] = [
      ['a', 'b', 'y', 'z'],
      ['3', 'new', '7', '2'],
    ];
    await run(async (txn) => {
      if (when === 'before') await txn.get('other');
      for (const key of ['a', 'b', 'z']) txn.put(key, '5', past);
      txn.add('a', 1, future);
      txn.add('a', 2);
      txn.put('b', 'new', { keepExpiry: true });
      txn.put('y', '5', future);
      txn.add('z', 1, { expiresAt: past.expiresAt + 1 });
      for (const key of ['y', 'z']) txn.add(key, 2);
      if (when === 'after') expect((await txn.getMany(keys)).map(text)).toEqual(expected);
    });
    const rows = await world.settled(Promise.all(keys.map((key) => db.getEntry(key))));
    expect(rows.map((row) => text(row?.value))).toEqual(expected);
    expect(rows.map((row) => row?.expiresAt)).toEqual([future.expiresAt, 0, future.expiresAt, 0]);
  });

  it('takes many updates with rising expiry times before its first read', async () => {
    const { world, db, run, past, future } = await start();
    const count = 20_000;
    await run((txn) => {
      txn.put('a', '5', past);
      txn.put('z', '5', future);
      for (let i = 1; i <= count; i++) {
        for (const key of ['a', 'z']) txn.add(key, 1, { expiresAt: future.expiresAt + i });
      }
    });
    const rows = await world.settled(Promise.all([db.getEntry('a'), db.getEntry('z')]));
    expect(rows.map((row) => [text(row?.value), row?.expiresAt])).toEqual([
      [`${count}`, future.expiresAt + 1],
      [`${count + 5}`, future.expiresAt],
    ]);
  });

  it('does not refuse a sum that would be too large only if its put had expired', async () => {
    const { world, db, run, future } = await start();
    const large = Number.MAX_SAFE_INTEGER;
    await run((txn) => {
      txn.put('a', `${-large}`, future);
      txn.add('a', large);
      txn.add('a', large);
    });
    expect(text(await world.settled(db.get('a')))).toBe(`${large}`);
  });

  it('cannot conflict if it has read only its own write', async () => {
    const { world, db, future } = await start();
    const txn = db.begin();
    txn.put('a', 'own', future);
    expect(text(await world.settled(txn.get('a')))).toBe('own');
    await world.settled(db.put('a', 'other'));
    await world.settled(txn.commit());
    expect(text(await world.settled(db.get('a')))).toBe('own');
  });
});
