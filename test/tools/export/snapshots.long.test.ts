/** What an export reads from a simulated cluster, and from the workdir of one of its stores. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { refuseGaps } from '../../../src/cli/reports/store-gaps.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { encodeHead } from '../../../src/redis/rows/head.js';
import { ClusterRowSnapshot } from '../../../src/tools/export/cluster-snapshot.js';
import { StoreSnapshot } from '../../../src/tools/export/store-snapshot.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import type { RowPages } from '../../../src/tools/row-store/row-store.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { halfCommitter } from '../../library/client/support/half-committer.js';
import { SimulatedCluster, startCluster, timesOf } from '../../support/simulated-cluster.js';
import { regionsCutAt } from '../../support/simulated-world.js';
import { text } from '../../support/utf8.js';

const TIMES = timesOf(250);

async function rowsOf(pages: RowPages): Promise<string> {
  const rows = [];
  for await (const page of pages) rows.push(...page.map(({ key, value }) => `${text(key)}=${text(value)}`));
  return rows.join(' ');
}

it.each([[[]], [['n']]])('keeps its snapshot beyond the history window, with regions cut at %j', async (cuts) => {
  const world = new SimulatedCluster({ cuts, stores: [1], times: TIMES });
  world.world.simulation = new SeedHooks({ historyMs: 4000 }, new Prng(1));
  const db = await (await world.start()).connect();
  const env = world.clientEnv();
  const open = async (asOf?: number) =>
    ClusterRowSnapshot.open(env, await reachCluster(env, world.addresses, { timeoutMs: 2000 }), asOf);
  const write = (value: string) => world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value }))));
  await write('1');
  const asOf = env.clock.nowMs();
  await world.pass(100);
  await write('2');
  for (const [time, expected] of [
    [asOf, 'a=1 z=1'],
    [undefined, 'a=3 z=3'],
  ] as const) {
    const snapshot = await world.settled(open(time));
    await write(time === undefined ? '4' : '3');
    await world.pass(time === undefined ? 0 : 15_000);
    expect(await world.settled(rowsOf(snapshot.scan({})))).toBe(expected);
    await world.settled(snapshot.close());
  }
  world.kill('pd');
  const withoutPd = await world.settled(open());
  expect([withoutPd.isHeld, await world.settled(rowsOf(withoutPd.scan({ prefix: 'a' })))]).toEqual([
    cuts.length === 0,
    'a=4',
  ]);
});

it('reads region by region only on request if outages of PD enclose its snapshot', async () => {
  const world = await startCluster({ cuts: ['g', 'n'], stores: [1], times: TIMES });
  const [db, env] = [await world.connect(), world.clientEnv()];
  const open = async (asOf?: number, allowsByRegion = true) =>
    ClusterRowSnapshot.open(env, await reachCluster(env, world.addresses), asOf, allowsByRegion);
  const writeWithoutPd = async (value: string) => {
    world.kill('pd');
    await world.settled(db.put('z', value));
    await world.restart('pd');
    await world.settled(db.batch(['a', 'y'].map((key) => ({ type: 'put', key, value }))));
    await world.pass(5000);
  };
  await writeWithoutPd('1');
  const [asOf, present] = [env.clock.nowMs(), await world.settled(open())];
  expect([await world.settled(rowsOf(present.scan({}))), present.isByRegion]).toEqual(['a=1 y=1 z=1', false]);
  const strict = await world.settled(open(undefined, false));
  await world.pass(100);
  await writeWithoutPd('2');
  for (const snapshot of [strict, await world.settled(open(asOf, false))]) {
    await expect(world.settled(rowsOf(snapshot.scan({})))).rejects.toMatchObject({
      code: 'NOKV_CHANGED',
      hint: expect.stringContaining('--skip-missing') as string,
    });
  }
  const repeated = await world.settled(open(undefined, false));
  expect(await world.settled(rowsOf(repeated.scan({})))).toBe('a=2 y=2 z=2');
  for (const snapshot of [present, await world.settled(open(asOf))]) {
    expect(await world.settled(rowsOf(snapshot.scan({})))).toBe('a=1 y=1 z=1');
    expect(await world.settled(rowsOf(snapshot.scan({ lt: 'z' })))).toBe('a=1 y=1');
    expect(snapshot.isByRegion).toBe(true);
  }
});

it('resolves the locks in the workdir of a store, and names what the store lacks', async () => {
  // Store 1 has the keys before "t".
  const regions = regionsCutAt(['g', 't'], [1]).map((region, i) => (i === 2 ? { ...region, storeIds: [2] } : region));
  const world = await startCluster({ stores: [1, 2], times: TIMES, regions });
  const db = await world.connect();
  await world.settled(db.batch(['a', 'h', 'i', 'j', 'z'].map((key) => ({ type: 'put', key, value: 'old' }))));
  await world.settled(db.put('set', encodeHead('set', new Uint8Array(12).fill(200), new Uint8Array(0), 0)));
  await world.pass(1000);
  const begin = await halfCommitter(world, (key) => (key < 't' ? 1 : 2));
  await begin(['a', 'h', 'i', 'p'], ['a']);
  await begin(['y', 'b', 'k'], ['y', 'b']);
  const unknown = await begin(['z', 'c', 'j'], ['z']);
  const env = { ...world.storeEnvs.get(1)!, executor: world.clientEnv().executor };
  const snapshot = (await world.settled(StoreSnapshot.open(env, '/store')))!;

  expect(await rowsOf(snapshot.scan({}))).toBe('a=new b=new h=new j=old k=new p=new');
  const { missingRanges, undecided, missingCollections, incompleteRegions } = snapshot.gapsIn({});
  expect(missingRanges.map(({ start, end }) => [text(start), end])).toEqual([['t', undefined]]);
  expect(undecided.map(({ startTs, keys }) => [startTs, keys.map(text)])).toEqual([[unknown, ['c', 'j']]]);
  expect([missingCollections.map(text), incompleteRegions]).toEqual([['set'], []]);
  expect(await rowsOf(snapshot.scan({ gte: 'b', limit: 2 }))).toBe('b=new h=new');
  expect(snapshot.gapsIn({ prefix: 'a' })).toMatchObject({ missingRanges: [], undecided: [] });

  const other = (await world.settled(StoreSnapshot.open(env, '/store')))!;
  const check = (range: { prefix?: string }): Promise<void> =>
    refuseGaps(
      other,
      range,
      () => other.scan(range),
      'utf8',
      () => Promise.resolve(),
    );
  await check({ prefix: 'a' });
  await expect(check({})).rejects.toThrow('this store has no replica of them');
  await expect(check({ prefix: 'c' })).rejects.toThrow('lacks transaction');
  await expect(check({ prefix: 's' })).rejects.toThrow('lacks the Redis collection "set"');

  await expectRefusals(await world.settled(openDb(env, '/store', { readOnly: true })));
});

/** Every other reader of that workdir refuses the keys "c" and "j", and only those. */
async function expectRefusals(reader: Db): Promise<void> {
  const refusal = { code: 'NOKV_KEY_LOCKED', hint: expect.stringContaining('--cluster') as string };
  const rows = new DbRows(reader);
  const reads: (() => unknown)[] = [
    () => reader.get('j'),
    () => reader.has('c'),
    () => reader.getMany(['a', 'j']),
    () => reader.getAsync('j'),
    () => reader.versions('j'),
    () => reader.scan({ reverse: true }),
    () => reader.view((view) => view.get('j')),
    () => reader.view((view) => [...view.scan()]),
    () => reader.exportTables({ gte: 'h' }, '/tables'),
    () => rows.get(Buffer.from('j')),
    () => rowsOf(rows.scan({})),
    () => rowsOf(rows.scan({ limit: 3 })),
    () => rowsOf(rows.scan({ lte: 'p', reverse: true, limit: 3 })),
  ];
  for (const read of reads) await expect(Promise.resolve().then(read), String(read)).rejects.toMatchObject(refusal);
  expect(['h', 'k'].map((key) => text(reader.get(key)))).toEqual(['new', 'new']);
  expect(await rowsOf(rows.scan({ gt: 'c', lt: 'j' }))).toBe('h=new');
  expect(await rowsOf(rows.scan({ limit: 2 }))).toBe('a=new b=new');
  expect(await rowsOf(rows.scan({ lte: 'p', reverse: true, limit: 2 }))).toBe('p=new k=new');
  expect([...reader.scan({ limit: 2 })].map(({ key }) => text(key))).toEqual(['a', 'b']);
}
