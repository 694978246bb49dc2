/** The client of a cluster with encodings and collections. */

import { expect, it } from 'vitest';
import type { TypedClient } from '../../../../src/library/client/index.js';
import { FOUR_REGIONS, type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { openTexts } from '../../embedded/fixture.js';

type Client = TypedClient<string, number>;
const TEXTS: object = { keyEncoding: 'utf8', valueEncoding: 'json' };
const TUPLES = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;

const connectTo = async (world: SimulatedCluster): Promise<Client> => (await world.connect(TEXTS)) as unknown as Client;

/** This program runs on both an embedded database and a cluster. */
async function program(db: Client): Promise<void> {
  const visits = db.collection<[string, number], Date>('visits', TUPLES);
  const watch = visits.watch({ prefix: ['ada'] });
  await db.put('total', 0, { ifAbsent: true });
  await db.batch([
    { type: 'put', key: 'total', value: 1, ifValue: 0 },
    { type: 'put', in: visits, key: ['ada', 10], value: new Date(1) },
  ]);
  await db.transaction(async (txn) => {
    txn.put('total', ((await txn.get('total')) ?? 0) + 1);
    txn.in(visits).put(['ada', 9], new Date(2));
    const savepoint = txn.savepoint();
    txn.del('total');
    txn.rollbackTo(savepoint);
  });
  await expect(db.del('total', { ifValue: 1 })).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  const unmet = { code: 'NOKV_CONFLICT' };
  await expect(db.put('total', 9, { ifValue: await db.get('none') })).rejects.toMatchObject(unmet);
  await expect(visits.del(['ada', 9], { ifValue: undefined })).rejects.toMatchObject(unmet);
  await expect(db.batch([{ type: 'del', in: visits, key: ['ada', 9], ifValue: undefined }])).rejects.toMatchObject(
    unmet,
  );
  expect(await db.getMany(['total', 'none'])).toEqual([2, undefined]);
  expect(await visits.view((txn) => txn.has(['ada', 9]))).toBe(true);
  expect(await db.scan({ keysOnly: true }).take(9)).toMatchObject([{ key: 'total', value: undefined }]);
  const found: unknown[] = [];
  for await (const { key, value } of visits.scan({ prefix: ['ada'] })) found.push(key[1], value);
  expect(found).toEqual([9, new Date(2), 10, new Date(1)]);
  expect((await watch.next()).value).toMatchObject({ key: ['ada', 10], value: new Date(1) });
  await watch.return();
}

it('runs a typed program of the embedded database, and stores the same bytes', async () => {
  const embedded = await openTexts();
  await program(embedded as unknown as Client);
  const world = await startCluster({ cuts: FOUR_REGIONS });
  const [typed, bytes] = [await connectTo(world), await world.connect()];
  await world.settled(program(typed));
  const stored = [...embedded.scan({ keyEncoding: 'bytes', valueEncoding: 'bytes' })];
  expect(await world.settled(bytes.scan().take(9))).toMatchObject(stored);
  await world.settled(Promise.all([typed.close(), bytes.close()]));
  await embedded.close();
});

it('refuses a collection of another client', async () => {
  const world = await startCluster();
  const [db, other] = [await connectTo(world), await connectTo(world)];
  await expect(db.batch([{ type: 'del', in: other.collection('a'), key: 'k' }])).rejects.toThrow('another client');
  await world.settled(Promise.all([db.close(), other.close()]));
});
