/** clear, count and estimate on a cluster. */

import { expect, it } from 'vitest';
import { TimeoutError } from '../../../src/base/errors.js';
import type { Call, Result } from '../../../src/cluster/rpc/messages/calls.js';
import type { ClusterClient, TypedClient } from '../../../src/library/client/index.js';
import { clearedRange, clearRange } from '../../../src/library/client/ranges.js';
import { FOUR_REGIONS, startCluster } from '../../support/simulated-cluster.js';
import { openTexts } from '../embedded/fixture.js';

type Client = TypedClient<string, number>;
const TEXTS: object = { keyEncoding: 'utf8', valueEncoding: 'json' };
const KEYS = ['', ...Array.from('abcdefghijklmnopqrstuvwxyz')];

const fill = (db: ClusterClient, keys: readonly string[]): Promise<void> =>
  db.batch(keys.map((key) => ({ type: 'put', key, value: 'v' })));

async function program(db: Client): Promise<void> {
  const jobs = db.collection('jobs');
  await db.batch(KEYS.map((key) => ({ type: 'put', key, value: 1 })));
  await jobs.put('a', 1);
  await db.put('a', 1, { columnFamily: 'lock' });
  expect([await db.count(), await jobs.count()]).toEqual([27, 1]);
  expect(await db.count({ gt: 'f', lte: 't' })).toBe(14);
  expect(await db.estimate({ gt: 'f', lte: 't' })).toEqual({ rows: 14, bytes: 28 });
  expect(await db.estimate({ lt: 'n' })).toMatchObject({ rows: 14 });
  expect(await jobs.estimate()).toMatchObject({ rows: 1 });
  expect(await db.estimate({ gt: 'z', lt: 'a' })).toEqual({ rows: 0, bytes: 0 });
  expect(await db.count({ gt: 'z', lt: 'a' })).toBe(0);
  const mistakes = [{ prefix: undefined }, { prefx: 'a' }, { limit: 1 }, { gt: 'z', lt: 'a' }];
  for (const range of [...mistakes, Promise.resolve({}), null, 'a', []]) {
    await expect(db.clear(range as object)).rejects.toThrow(/^Cannot/);
  }
  await expect(db.count({ limit: 1 } as object)).rejects.toThrow(/limit/);
  await expect(db.count({}, { signal: AbortSignal.abort('no') })).rejects.toBe('no');
  await db.clear({ gt: 'f', lte: 't' }, { durability: 'disk' });
  expect(await db.getMany(['f', 'g', 't', 'u'])).toEqual([1, undefined, undefined, 1]);
  await db.clear();
  expect([await db.count(), await jobs.count()]).toEqual([0, 1]);
  expect(await db.estimate()).toEqual({ rows: 0, bytes: 0 });
  await jobs.clear();
  expect([await jobs.count(), await db.count({ columnFamily: 'lock' })]).toEqual([0, 1]);
}

it.each([[[]], [['g', 'n', 't']]])('acts as the embedded database, cut at %j', async (cuts) => {
  await program((await openTexts()) as unknown as Client);
  const world = await startCluster({ cuts });
  await world.settled(program((await world.connect(TEXTS)) as unknown as Client));
});

it('clears a small range atomically, across all regions', async () => {
  const world = await startCluster({ seed: 2, cuts: FOUR_REGIONS });
  const [db, other] = [await world.connect(), await world.connect()];
  await world.settled(fill(db, KEYS));
  const seen = new Set<number>();
  const observe = async (): Promise<void> => {
    while (!seen.has(0)) seen.add(await other.count());
  };
  await world.settled(Promise.all([observe(), db.clear()]));
  expect([...seen]).toEqual([27, 0]);
});

it('takes a large range in steps, after splits that it has not seen and the loss of a store', async () => {
  const world = await startCluster({ seed: 3, regionBytes: 1 << 20 });
  const [db, writer] = [await world.connect(), await world.connect()];
  const keys = Array.from({ length: 600 }, (_, i) => `k${i}`.padEnd(4000, '.'));
  await world.settled(fill(writer, ['a', ...keys, 'z']));
  for (let i = 0; i < 60 && world.regions() === 1; i++) await world.pass(1000);
  expect(world.regions()).toBeGreaterThan(1);
  world.kill(2);
  const { rows } = await world.settled(db.estimate({ prefix: 'k' }));
  expect(Math.abs(rows - 600)).toBeLessThan(60);
  expect(await world.settled(db.count({ prefix: 'k' }))).toBe(600);
  await world.settled(db.clear({ prefix: 'k' }));
  expect(await world.settled(db.count())).toBe(2);
});

it.each([
  [0, 'none'],
  [1, 'unknown'],
])('a clear that fails after %i steps has the outcome %s', async (steps, outcome) => {
  let writes = 0;
  const rows = [{ key: Uint8Array.of(1) }];
  const run = (_: string, { kind }: Call): Promise<Result> =>
    kind === 'write' && writes++ === steps
      ? Promise.reject(new TimeoutError('late', { outcome: 'none' }))
      : Promise.resolve({ kind, rows, isEnd: false } as unknown as Result);
  await expect(clearRange({ run }, clearedRange({}, {}))).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome,
  });
});
