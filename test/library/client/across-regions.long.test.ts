/** A client behaves the same on a cluster with several regions as on a single region. */

import { describe, expect, it } from 'vitest';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { FOUR_REGIONS, startCluster } from '../../support/simulated-cluster.js';

const text = (bytes: Uint8Array | undefined): string => (bytes === undefined ? '-' : Buffer.from(bytes).toString());

const LETTERS = Array.from('abcdefghijklmnopqrstuvwxyz');

async function keysOf(db: ClusterClient, options: Parameters<ClusterClient['scan']>[0] = {}) {
  const rows = await db.scan(options).take(1000);
  return rows.map(({ key }) => text(key)).join('');
}

describe('a client of a cluster with several regions', () => {
  it('reads, writes and scans across region boundaries', async () => {
    const world = await startCluster({ cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(db.batch(LETTERS.map((key) => ({ type: 'put', key, value: `${key}1` }))));
    await world.settled(db.put('h', 'h2'));
    expect(text(await world.settled(db.get('z')))).toBe('z1');
    const found = await world.settled(db.getMany(['z', 'a', 'h', 'none', 'n']));
    expect(found.map(text)).toEqual(['z1', 'a1', 'h2', '-', 'n1']);
    expect(await world.settled(keysOf(db))).toBe(LETTERS.join(''));
    expect(await world.settled(keysOf(db, { reverse: true }))).toBe([...LETTERS].reverse().join(''));
    expect(await world.settled(keysOf(db, { gte: 'f', lt: 'u' }))).toBe('fghijklmnopqrst');
    expect(await world.settled(keysOf(db, { gt: 'f', lte: 'n', reverse: true, limit: 5 }))).toBe('nmlkj');
    await world.settled(db.close());
  });

  it('finishes a write that waits for an earlier one before it closes', async () => {
    const world = await startCluster({ cuts: FOUR_REGIONS });
    const [db, other] = [await world.connect(), await world.connect()];
    const batch = db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'first' })));
    await world.settled(Promise.all([batch, db.put('z', 'second'), db.close()]));
    expect((await world.settled(other.getMany(['a', 'z']))).map(text)).toEqual(['first', 'second']);
    await world.settled(other.close());
  });

  it('also discovers the cluster from the address of PD', async () => {
    const world = await startCluster({ seed: 2, cuts: FOUR_REGIONS });
    const first = await world.connect();
    await world.settled(first.put('x', '1'));
    await world.pass(3_000);
    const db = await world.connect({}, [world.address('pd')]);
    expect(text(await world.settled(db.get('x')))).toBe('1');
    await world.settled(Promise.all([db.close(), first.close()]));
  });

  it('commits transactions over several regions atomically', async () => {
    const world = await startCluster({ seed: 3, cuts: FOUR_REGIONS });
    const [one, two] = [await world.connect(), await world.connect()];
    await world.settled(one.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: '100' }))));
    const move = (db: ClusterClient, amount: number): Promise<void> =>
      db.transaction(async (txn) => {
        const [a, z] = (await txn.getMany(['a', 'z'])).map((value) => Number(text(value)));
        txn.put('a', String((a ?? 0) - amount));
        txn.put('z', String((z ?? 0) + amount));
      });
    const moves = Array.from({ length: 20 }, (_, i) => move(i % 2 === 0 ? one : two, 1));
    await world.settled(Promise.all(moves));
    const sum = await world.settled(one.view((txn) => txn.getMany(['a', 'z'])));
    expect(sum.map(text)).toEqual(['80', '120']);
    const failing = one.batch([
      { type: 'put', key: 'b', value: 'new' },
      { type: 'put', key: 'z', value: 'new', ifAbsent: true },
    ]);
    await expect(world.settled(failing)).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(text(await world.settled(one.get('b')))).toBe('-');
    await world.settled(Promise.all([one.close(), two.close()]));
  });

  it('prevents write skew under serializable isolation', async () => {
    const world = await startCluster({ seed: 4, cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'on' }))));
    // Each of the two keys may be switched off only while the other is on.
    const leave = (key: string): Promise<void> =>
      db.transaction(
        async (txn) => {
          const isOn = (await txn.getMany(['a', 'z'])).map((value) => text(value) === 'on');
          if (isOn.every(Boolean)) txn.put(key, 'off');
        },
        { isolation: 'serializable' },
      );
    await world.settled(Promise.all([leave('a'), leave('z')]));
    const left = await world.settled(db.getMany(['a', 'z']));
    expect(left.map(text).sort((a, b) => (a < b ? -1 : 1))).toEqual(['off', 'on']);
    await world.settled(db.close());
  });

  it('keeps serving single rows while PD is down', async () => {
    const world = await startCluster({ seed: 5, cuts: FOUR_REGIONS });
    const db = await world.connect({ timeoutMs: 3_000 });
    await world.settled(db.put('a', '1'));
    world.kill('pd');
    await world.settled(db.put('a', '2'));
    expect(text(await world.settled(db.get('a')))).toBe('2');
    const both = db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: '3' })));
    await expect(world.settled(both)).rejects.toThrow(/control plane/);
    await world.restart('pd');
    await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: '4' }))));
    expect((await world.settled(db.getMany(['a', 'z']))).map(text)).toEqual(['4', '4']);
    await world.settled(db.close());
  });

  it('reads from any node if stale reads are allowed', async () => {
    const world = await startCluster({ seed: 6, cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(db.batch(LETTERS.map((key) => ({ type: 'put', key, value: '1' }))));
    await world.settled(db.get('a'));
    await world.pass(5_000);
    const read = (): Promise<string> =>
      keysOf(db, { staleMs: 4_000 }).then(async (keys) => keys + text(await db.get('z', { staleMs: 4_000 })));
    // The first read is redirected to the leader, which from then on sends its followers the time up to which they may
    // serve reads.
    await world.settled(read());
    await world.pass(6_000);
    const before = world.requests();
    await world.settled(db.put('z', '2'));
    for (let i = 0; i < 5; i++) expect(await world.settled(read())).toBe(`${LETTERS.join('')}1`);
    // Each of the five reads sent at most one request to each of the five regions.
    expect(world.requests() - before).toBeLessThanOrEqual(5 * 5 + 1);
    await world.pass(4_500);
    expect(text(await world.settled(db.get('z', { staleMs: 4_000 })))).toBe('2');
    await expect(world.settled(db.get('z', { staleMs: 5 }))).rejects.toThrow(RangeError);
    await world.settled(db.close());
  });

  it('resolves the locks of a dead client, although no request touches their rows', async () => {
    const world = await startCluster({ seed: 7, cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(db.put('a', 'old'));
    const { calls, nodes } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
    const primary = { family: FAMILY_DEFAULT, key: Buffer.from('a') };
    const start = (await world.settled(calls.snapshot()))?.version ?? 0;
    const lock = (key: string): Promise<unknown> => {
      const row = { type: 'put', family: FAMILY_DEFAULT, key: Buffer.from(key) } as const;
      const operations = [{ ...row, value: Buffer.from('new'), ttlMs: 0, expiresAt: 0 }];
      const transaction = { startTs: start, primary };
      return calls.run('lock', { kind: 'prewrite', transaction, conditions: [], operations }, 0);
    };
    await world.settled(Promise.all([lock('a'), lock('z')]));
    nodes.close();
    expect(world.oldestLock()).toBe(start);
    await world.pass(40_000);
    expect(world.oldestLock()).toBe(0);
    expect(text(await world.settled(db.get('a')))).toBe('old');
    await world.settled(db.close());
  });

  it('writes as many keys after a read as without one', async () => {
    const world = await startCluster({ seed: 8 });
    const db = await world.connect();
    const txn = db.begin();
    await world.settled(txn.get('none'));
    for (let i = 0; i < 50_001; i++) txn.put(String(i), '');
    txn.put('7', 'last');
    await world.settled(txn.commit());
    expect(text(await world.settled(db.get('7')))).toBe('last');
    await world.settled(db.close());
  });
});
