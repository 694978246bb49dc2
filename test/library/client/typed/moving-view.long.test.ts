/** A view moves to a new snapshot after a refusal only if all that it has read is the same there. */

import { describe, expect, it } from 'vitest';
import type { NokvError } from '../../../../src/base/errors.js';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import { type ClusterClient, type ClusterTransaction, connectWithEnv } from '../../../../src/library/client/index.js';
import { RECORDED_READS_MAX } from '../../../../src/library/client/txn/transaction-snapshot.js';
import type { ClusterTransaction as ByteTransaction } from '../../../../src/library/client/txn/transaction.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text, utf8 } from '../../../support/utf8.js';
import { intercept, isCommitOf, refusal } from '../support/intercept.js';

const HISTORY = { details: { reason: 'history', key: null, startTs: 0, conflictTs: 0 } };
const CONFLICT = { code: 'NOKV_CONFLICT', details: { reason: 'history' } };

const isGetOf = (call: Call, key: string): boolean => call.kind === 'get' && text(call.keys[0]) === key;

/** Makes the region of "z" refuse the first snapshot at which that key is read. */
function refuseFirstSnapshot(): void {
  let refused: number | undefined;
  intercept((call, handle) => {
    if (call.kind !== 'get' || !isGetOf(call, 'z') || call.at === undefined) return handle();
    refused ??= call.at.version;
    return call.at.version === refused ? refusal('NOKV_CONFLICT', HISTORY) : handle();
  });
}

async function started(): Promise<{ world: SimulatedCluster; db: ClusterClient }> {
  const world = await startCluster({ stores: [1], cuts: ['c', 'n'] });
  const db = await world.connect();
  const keys = ['a', 'b1', 'b3', 'c1', 'z'];
  await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: 'old' }))));
  await world.settled(db.put('e', 'old', { ttlMs: 5000 }));
  refuseFirstSnapshot();
  return { world, db };
}

type Read = (txn: ClusterTransaction) => Promise<unknown>;
type Change = (db: ClusterClient, world: SimulatedCluster) => Promise<unknown>;

/** Runs a view that makes `read`, and after `change` reads "z", which has changed too. */
async function viewAround(read: Read, change: Change): Promise<string | undefined> {
  const { world, db } = await started();
  const viewing = db.view(async (txn) => {
    await read(txn);
    await change(db, world);
    await db.put('z', 'new');
    return text(await txn.get('z'));
  });
  return world.settled(viewing);
}

const get: (key: string) => Read = (key) => (txn) => txn.get(key);
const scan: (range: Parameters<ClusterTransaction['scan']>[0]) => Read = (range) => (txn) => txn.scan(range).take(100);
const put: (key: string) => Change = (key) => (db) => db.put(key, 'new');
const nothing: Change = () => Promise.resolve();
const expire: Change = (_, world) => world.nap(6000);
const B_TO_D = { gte: 'b', lt: 'd' };
const manyKeys: (count: number, bytes?: number) => Read =
  (count, bytes = 0) =>
  (txn) =>
    txn.getMany(Array.from({ length: count }, (_, i) => `f${i}`.padEnd(bytes)));

describe('a view whose snapshot is refused', () => {
  it.each<[string, Read, Change]>([
    ['nothing has changed', get('a'), nothing],
    ['another key has changed', get('a'), put('b1')],
    ['another row has expired', scan(B_TO_D), expire],
    ['its row expires later', scan({ gte: 'e', lt: 'f' }), nothing],
    ['a row beyond its range was inserted', scan(B_TO_D), put('d')],
    ['a row beyond its limit has changed', scan({ ...B_TO_D, limit: 1 }), put('b2')],
    ['the same in reverse', scan({ ...B_TO_D, limit: 1, reverse: true }), put('b3')],
    ['its range was split', scan(B_TO_D), (_, world) => world.admin().split(utf8('b2'))],
    ['it has read as many keys as it can record', manyKeys(RECORDED_READS_MAX), nothing],
  ])('moves if %s', async (_, read, change) => {
    expect(await viewAround(read, change)).toBe('new');
  });

  it.each<[string, Read, Change]>([
    ['a row has changed', get('a'), put('a')],
    ['an absent row was inserted', (txn) => txn.has('b2'), put('b2')],
    ['a row was deleted', (txn) => txn.getMany(['a', 'c1']), (db) => db.del('c1')],
    ['a row has expired', get('e'), expire],
    ['a scanned row has changed', scan(B_TO_D), put('c1')],
    ['the last row within a limit has changed', scan({ ...B_TO_D, limit: 1 }), put('b1')],
    ['the same in reverse', scan({ ...B_TO_D, limit: 1, reverse: true }), put('c1')],
    ['a phantom lies between its rows', scan(B_TO_D), put('b2')],
    ['a phantom lies after its last row', scan(B_TO_D), put('c2')],
    ['a phantom lies in an empty range', scan({ prefix: 'g' }), put('g1')],
    ['a range was deleted', scan(B_TO_D), (db) => db.deleteRange('b2', 'b4')],
    ['a scanned row has expired', scan({ lt: 'f' }), expire],
    ['a scanned key has expired', scan({ lt: 'f', keysOnly: true }), expire],
    ['an open scan has fetched a changed row', (txn) => txn.scan(B_TO_D).next(), put('b3')],
    [
      'a visited row has changed',
      (txn) => (txn as unknown as { rows: ByteTransaction }).rows.visitRows(utf8('b'), () => undefined),
      put('b3'),
    ],
    ['it has read too many keys', manyKeys(RECORDED_READS_MAX + 1), nothing],
    ['its keys are too large', manyKeys(20, 60_000), nothing],
  ])('fails if %s', async (_, read, change) => {
    await expect(viewAround(read, change)).rejects.toMatchObject(CONFLICT);
  });

  it('fails if a committed transaction still has a lock on a row', async () => {
    const commit: Change = (db) => {
      let isFirst = true;
      intercept((call, handle) => {
        if (!isFirst || !isCommitOf(call, 'a')) return handle();
        isFirst = false;
        return refusal('NOKV_REFUSED');
      });
      return db.batch(['y', 'a'].map((key) => ({ type: 'put', key, value: 'new' })));
    };
    await expect(viewAround(get('a'), commit)).rejects.toMatchObject(CONFLICT);
  });

  it('repeats a read that was in flight at the old snapshot', async () => {
    const { world, db } = await started();
    intercept(async (call, handle) => {
      const response = await handle();
      if (isGetOf(call, 'c1')) await world.nap(300);
      return response;
    });
    const viewing = db.view(async (txn) => {
      await txn.get('a');
      await db.batch(['c1', 'z'].map((key) => ({ type: 'put', key, value: 'new' })));
      return (await Promise.all([txn.get('c1'), txn.get('z'), txn.get('z')])).map(text);
    });
    expect(await world.settled(viewing)).toEqual(['new', 'new', 'new']);
  });

  it('continues an open scan at the new snapshot', async () => {
    const { world, db } = await started();
    const keys = Array.from({ length: 150 }, (_, i) => `g${100 + i}`);
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: 'old' }))));
    const viewing = db.view(async (txn) => {
      const rows = txn.scan({ prefix: 'g' });
      await rows.next();
      await db.batch(['g249', 'z'].map((key) => ({ type: 'put', key, value: 'new' })));
      const z = text(await txn.get('z'));
      const rest = await rows.take(1000);
      return [z, rest.length, text(rest.at(-1)?.value)];
    });
    expect(await world.settled(viewing)).toEqual(['new', 149, 'new']);
  });

  it.each([
    ['Paris', 'new'],
    ['London', 'NOKV_CONFLICT'],
  ])('has read London in an index, and a row of %s is added: %s', async (city, expected) => {
    const { world, db } = await started();
    const encodings = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
    const typed = await world.settled(connectWithEnv(world.clientEnv(), world.addresses, encodings));
    const users = await world.settled(typed.define<string, { city: string }>('users'));
    const byCity = await world.settled(users.index('city', { fields: ['city'] }));
    await world.settled(users.put('u1', { city: 'London' }));
    const viewing = typed.view(async (txn) => {
      expect(await txn.in(byCity).count({ prefix: ['London'] })).toBe(1);
      await users.put('u2', { city });
      await db.put('z', 'new');
      return txn.get('z');
    });
    expect(await world.settled(viewing).catch((error: unknown) => (error as NokvError).code)).toBe(expected);
  });

  it('stays at its snapshot if the validation times out', async () => {
    const { world, db } = await started();
    const viewing = db.view(async (txn) => {
      await txn.get('a');
      await db.put('b1', 'new');
      world.kill('pd');
      await expect(txn.get('z')).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
      return text(await txn.get('b1'));
    });
    expect(await world.settled(viewing)).toBe('old');
  });
});

it('moves a view whose timestamp a region refuses because it has lost PD', async () => {
  const regions = [
    { regionId: 1, start: undefined, end: utf8('n'), storeIds: [1] },
    { regionId: 2, start: utf8('n'), end: undefined, storeIds: [2] },
  ];
  const world = await startCluster({ stores: [1, 2], regions });
  const db = await world.connect();
  await world.settled(db.put('a', 'old'));
  await world.pass(2000);
  world.partition(2, ['pd']);
  await world.settled(db.put('z', 'without PD'));
  await world.settled(db.get('a'));
  const viewing = db.view(async (txn) => {
    const a = await txn.get('a');
    void world.nap(500).then(() => world.net.healAll());
    return [a, await txn.get('z')].map(text);
  });
  expect(await world.settled(viewing)).toEqual(['old', 'without PD']);
});

it.each([
  ['the region of the read', (call: Call) => isGetOf(call, 'z')],
  ['a region that it has read', (call: Call) => call.kind === 'validate'],
])('fails a view with a conflict if %s refuses every snapshot', async (_, isRefused) => {
  const { world, db } = await started();
  intercept((call, handle) => (isRefused(call) ? refusal('NOKV_CONFLICT', HISTORY) : handle()));
  const viewing = db.view(async (txn) => [await txn.get('a'), await txn.get('z')]);
  await expect(world.settled(viewing)).rejects.toMatchObject(CONFLICT);
});
