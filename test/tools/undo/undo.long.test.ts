/** Undo on simulated clusters, as clients and Redis gateways see it. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { refusedFor } from '../../../src/cluster/raftstore/responses.js';
import { timestampRefused } from '../../../src/cluster/raftstore/txn/prewrite.js';
import { WRITE_BYTES_MAX } from '../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../src/redis/backend/cluster/cluster-backend.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { elementKey } from '../../../src/redis/rows/element-keys.js';
import { encodeHead } from '../../../src/redis/rows/head.js';
import {
  FIELD_DUE_ROWS,
  LOCAL_ELEMENT_ROWS,
  LOCAL_PARENT_ROWS,
  STAGING_ROWS,
} from '../../../src/redis/rows/row-keys.js';
import { ingestIntoCluster } from '../../../src/tools/cluster-backup/ingest-into-cluster.js';
import { tableOfRows } from '../../../src/tools/cluster-backup/restore/table-of-rows.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { STAGING_MS } from '../../../src/tools/undo/collections.js';
import { type LeftKey, type UndoOptions, undoRange } from '../../../src/tools/undo/undo.js';
import { intercept } from '../../library/client/support/intercept.js';
import { countRows, run } from '../../redis/keyspace/keyspace-fixture.js';
import { SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';

const TIMES = timesOf(250);
const fields = (count: number, length = 40): string[] =>
  Array.from({ length: count }, (_, i) => [`${i}`, `${i}`.padEnd(length, 'v')]).flat();

async function stage(cuts: readonly string[], historyMs?: number) {
  const world = new SimulatedCluster({ cuts, stores: [1], times: TIMES });
  if (historyMs !== undefined) world.world.simulation = new SeedHooks({ historyMs }, new Prng(1));
  await world.start();
  const db = await world.connect();
  const env = world.clientEnv();
  const cluster = await world.settled(reachCluster(env, world.addresses));
  const backend = new ClusterBackend(env, cluster);
  const left: LeftKey[] = [];
  const start = (prefix: string, options: Omit<UndoOptions, 'prefix'>) =>
    undoRange(env, cluster, {
      prefix: Buffer.from(prefix),
      onLeftAlone: (key) => Promise.resolve(left.push(key)),
      ...options,
    });
  return {
    world,
    db,
    ingest: (...rows: (readonly [Uint8Array, Uint8Array])[]) => {
      const table = tableOfRows(
        env,
        FAMILY_DEFAULT,
        rows.map(([key, value]) => ({ key, value, expiresAt: 0 })),
      );
      return world.settled(ingestIntoCluster(env, cluster.calls, table));
    },
    start,
    undo: (...args: Parameters<typeof start>) => world.settled(start(...args)),
    left: () =>
      left
        .splice(0)
        .map(({ key, database }) => `${database}:${text(key)}`)
        .sort(),
    redis: (database: number, ...words: string[]) => world.settled(run(backend, database, ...words)),
    rows: async () => (await world.settled(db.scan().take(100))).map(({ key, value }) => `${text(key)}=${text(value)}`),
    count: (span: typeof LOCAL_PARENT_ROWS) => world.settled(countRows(backend, span)),
    /** A new reaper begins with a round over all parent rows. */
    reap: () => world.settled(new Reaper(backend, env.clock, env.log).work()),
    /** Returns a time that lies after all earlier writes and before all later ones. */
    mark: async () => {
      await world.pass(200);
      const nowMs = env.clock.nowMs();
      await world.pass(200);
      return nowMs;
    },
  };
}

describe.each([[[]], [['u:c']]])('with regions cut at %j', (cuts) => {
  it('puts rows back, and leaves later writes and expired rows alone', async () => {
    const { world, db, undo, left, rows, mark } = await stage(cuts);
    const write = (list: string) =>
      world.settled(
        db.batch(
          list
            .split(' ')
            .map((one) => one.split('='))
            .map(([key = '', value]) => (value ? { type: 'put', key, value } : { type: 'del', key })),
        ),
      );
    await write('u:a=1 u:b=1 u:c=1 u:d=1 u:e=1 u:same=1 v=1');
    await world.settled(db.put('u:brief', '1', { ttlMs: 600 }));
    await world.settled(db.put('u:ttl', '1', { expiresAt: 2 ** 42 }));
    const asOf = await mark();
    await write('u:a u:b=2 u:c u:d=2 u:e u:new=2 u:brief=2 u:ttl v=2');
    const until = await mark();
    // The later writes of u:d and u:e leave the same state as the mistake.
    await write('u:c=3 u:d=2 u:e=3 u:same=3');
    await write('u:e');
    const counts = { restored: 3, deleted: 2, writtenLater: 3 };
    const damaged = await rows();
    expect(await undo('u:', { asOf, until, isDryRun: true })).toMatchObject(counts);
    expect(left()).toEqual(['0:u:c', '0:u:d', '0:u:e']);
    const decline = (planned: object) => Promise.reject(Object.assign(new Error('declined'), planned));
    await expect(undo('u:', { asOf, until, confirm: decline })).rejects.toMatchObject(counts);
    expect(await rows()).toEqual(damaged);

    expect(await undo('u:', { asOf, until })).toMatchObject(counts);
    expect(left()).toEqual(['0:u:c', '0:u:d', '0:u:e']);
    expect(await rows()).toEqual('u:a=1 u:b=1 u:c=3 u:d=2 u:same=3 u:ttl=1 v=2'.split(' '));
    expect((await world.settled(db.scan({ prefix: 'u:ttl' }).next()))?.expiresAt).toBe(2 ** 42);
    expect(await undo('u:', { asOf, until })).toMatchObject({
      restored: 0,
      deleted: 0,
      writtenLater: 3,
    });

    // Without an end, everything is undone, except for a write during the undo.
    expect(await undo('u:', { asOf, confirm: () => db.put('u:d', '4') })).toMatchObject({
      restored: 3,
      writtenLater: 1,
    });
    expect(await rows()).toEqual('u:a=1 u:b=1 u:c=1 u:d=4 u:e=1 u:same=1 u:ttl=1 v=2'.split(' '));
    await expect(undo('u:', { asOf, until: asOf })).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await expect(undo('u:', { asOf, until: asOf + 300_000 })).rejects.toThrow('between --as-of and now');
    await expect(undo('u:', { asOf: asOf - 86_400_000 })).rejects.toThrow('no longer has the state');
    await expect(undo('u:', { asOf: asOf + 3_600_000 })).rejects.toThrow('in the future');
  });

  it('does not take the work of the reaper for a later write', async () => {
    const { world, db, undo, redis, reap, mark } = await stage(cuts);
    for (const key of ['u:deleted', 'u:expired']) await redis(0, 'HSET', key, ...fields(30));
    await redis(3, 'HSET', 'flushed', ...fields(30));
    const asOf = await mark();
    await world.settled(db.del('u:deleted'));
    await redis(0, 'PEXPIRE', 'u:expired', '100');
    await redis(3, 'FLUSHDB');
    const until = await mark();
    await reap();
    expect(await undo('', { asOf, until })).toMatchObject({ restored: 3, writtenLater: 0 });
  });

  it('brings collections back whole, and leaves no rows behind', async () => {
    const { undo, redis, reap, mark, count } = await stage(cuts);
    const keys = [
      [0, 'u:deleted'],
      [0, 'u:changed'],
      [0, 'u:renamed'],
      [0, 'u:same'],
      [0, ''],
      [7, 'u:other'],
    ] as const;
    for (const [database, key] of keys) await redis(database, 'HSET', key, ...fields(30));
    await redis(0, 'RPUSH', 'u:list', ...fields(30, 60));
    await redis(0, 'ZADD', 'u:zset', ...fields(30));
    await redis(0, 'XADD', 'u:stream', '1-1', ...fields(30));
    await redis(0, 'SETBIT', 'u:bits', '9000000', '1');
    await redis(0, 'EXPIRE', 'u:list', '1000');
    const state = async () => {
      const found = [
        await redis(0, 'LRANGE', 'u:list', '0', '-1'),
        await redis(0, 'PEXPIRETIME', 'u:list'),
        await redis(0, 'BITPOS', 'u:bits', '1'),
      ];
      found.push(await redis(0, 'ZRANGE', 'u:zset', '0', '-1'), await redis(0, 'XRANGE', 'u:stream', '-', '+'));
      for (const [database, key] of keys) found.push(await redis(database, 'HGETALL', key));
      return [...found, await redis(0, 'EXISTS', 'u:new')];
    };
    const [before, elements, asOf] = [await state(), await count(LOCAL_ELEMENT_ROWS), await mark()];
    await redis(0, 'DEL', 'u:deleted', 'u:list', 'u:zset', 'u:stream', '');
    await redis(0, 'HSET', 'u:changed', '1', 'x'.repeat(40));
    await redis(0, 'SETBIT', 'u:bits', '8999999', '1');
    await redis(0, 'RENAME', 'u:renamed', 'elsewhere');
    await redis(0, 'HSET', 'u:new', ...fields(30));
    await redis(7, 'FLUSHDB');
    await reap();

    expect(await undo('u:', { asOf })).toMatchObject({ restored: 7, deleted: 1 });
    await redis(0, 'HDEL', 'elsewhere', '2');
    expect([await redis(0, 'HLEN', 'elsewhere'), await redis(7, 'DBSIZE')]).toEqual(['29', '0']);
    expect(await undo('u:', { asOf, database: 7 })).toMatchObject({ restored: 1, deleted: 0 });
    expect(await undo('', { asOf })).toMatchObject({ restored: 1, deleted: 1 });
    await reap();
    expect(await state()).toEqual(before);
    expect([await count(LOCAL_ELEMENT_ROWS), await count(LOCAL_PARENT_ROWS)]).toEqual([elements, 10]);
    expect(await undo('', { asOf })).toMatchObject({ restored: 0, deleted: 0 });
  });
});

it('hides a large collection from clients and the reaper until it is whole, and outlasts the history window', async () => {
  const { world, db, start, undo, redis, reap, mark, count } = await stage(['v'], 4000);
  await redis(0, 'HSET', 'u', ...fields(16, 100_000));
  const [whole, asOf] = [await count(LOCAL_ELEMENT_ROWS), await mark()];
  await redis(0, 'DEL', 'u');
  await reap();
  const slowly = async (options: Partial<UndoOptions> = {}) => {
    let writes = 0;
    const undoing = start('u', {
      asOf,
      bytesPerSecond: 400_000,
      // This saves the first pass, so all progress is that of the copy.
      skipTooLarge: true,
      onProgress: () => writes++,
      ...options,
    });
    undoing.catch(() => undefined);
    await world.until(() => writes > 0);
    return { undoing };
  };

  const abort = new AbortController();
  const interrupted = await slowly({ signal: abort.signal });
  abort.abort(new Error('interrupted'));
  await expect(world.settled(interrupted.undoing)).rejects.toThrow('interrupted');
  await reap();
  expect(await count(LOCAL_ELEMENT_ROWS)).toBe(0);

  // The staging row of a process that is killed or stalls expires. Deleting the row has the same effect.
  const stalled = await slowly();
  const [staging] = await world.settled(db.scan({ gte: STAGING_ROWS.start, lt: STAGING_ROWS.end }).take(1));
  expect(staging!.expiresAt - asOf - STAGING_MS).toBeLessThan(60_000);
  expect(staging!.expiresAt).toBeGreaterThan(asOf);
  await world.settled(db.del(staging!.key));
  await reap();
  await expect(world.settled(stalled.undoing)).rejects.toThrow('was discarded');
  expect([await count(LOCAL_ELEMENT_ROWS), await redis(0, 'EXISTS', 'u')]).toEqual([0, '0']);

  const { undoing } = await slowly();
  await reap();
  expect(await count(LOCAL_ELEMENT_ROWS)).toBeGreaterThan(0);
  expect(await redis(0, 'EXISTS', 'u')).toBe('0');
  expect(await world.settled(undoing)).toMatchObject({ restored: 1 });
  await reap();
  expect([await count(LOCAL_ELEMENT_ROWS), await count(STAGING_ROWS), await redis(0, 'HSTRLEN', 'u', '0')]).toEqual([
    whole,
    0,
    '100000',
  ]);
  await world.pass(70_000);
  await expect(undo('u', { asOf })).rejects.toThrow('no longer has the state of that time');
});

it('reaches a time between two outages of PD, and outlasts a third one', async () => {
  const { world, db, start, undo, rows, mark } = await stage(['c', 'n']);
  const writeWithoutPd = async (value: string, keys = ['a', 'm', 'z']) => {
    world.kill('pd');
    for (const key of keys) await world.settled(db.put(key, value));
    await world.restart('pd');
    await world.settled(db.batch(['b', 'l', 'y'].map((key) => ({ type: 'put', key, value }))));
  };
  await writeWithoutPd('1');
  await world.pass(5000);
  const asOf = await mark();
  await writeWithoutPd('2');
  const until = await mark();
  await expect(world.settled(db.scan({ asOf }).next())).rejects.toThrow();
  let proceed: (() => void) | undefined;
  const confirm = () => new Promise<void>((resolve) => (proceed = resolve));
  const undoing = start('', { asOf, until, confirm });
  await world.until(() => proceed !== undefined);
  await writeWithoutPd('3', ['aa', 'mm', 'zz']);
  // A region that has just lost PD refuses the first prewrite.
  let refusals = 1;
  intercept((call, handle) =>
    call.kind === 'prewrite' && refusals-- > 0
      ? Promise.resolve({ ...refusedFor(timestampRefused(1)), clockMs: 0, leaderStore: 0, term: 0 })
      : handle(),
  );
  proceed!();
  expect(await world.settled(undoing)).toMatchObject({ restored: 3, writtenLater: 3 });
  expect((await rows()).join(' ')).toBe('a=1 aa=3 b=3 l=3 m=1 mm=3 y=3 z=1 zz=3');

  // A merged region refuses such a time, which must not hold up the undo of other regions.
  await world.settled(world.admin().merge(2, 1));
  await expect(undo('a', { asOf })).rejects.toThrow('had an outage');
  expect(await undo('y', { asOf, until })).toMatchObject({ writtenLater: 1 });
});

it('changes nothing if a value or an element does not fit into a write, unless it may skip them', async () => {
  const { world, db, ingest, undo, left, rows, mark } = await stage([]);
  const [id, large] = [new Uint8Array(12).fill(200), new Uint8Array(WRITE_BYTES_MAX)];
  const head = encodeHead('list', id, new Uint8Array(0), 0);
  await ingest(
    [Buffer.from('u:large'), large],
    [Buffer.from('u:list'), head],
    [Buffer.from('u:small'), Buffer.from('1')],
    [elementKey(id, 0x61, 0), large],
  );
  const asOf = await mark();
  for (const key of ['u:large', 'u:list', 'u:small']) await world.settled(db.del(key));
  await world.settled(db.del(elementKey(id, 0x61, 0)));
  await expect(undo('u:', { asOf })).rejects.toThrow('Nothing was changed');
  expect([left(), await rows()]).toEqual([['0:u:large', '0:u:list'], []]);
  expect(await undo('u:', { asOf, skipTooLarge: true })).toMatchObject({
    restored: 1,
    tooLarge: 2,
  });
  expect([left(), await rows()]).toEqual([['0:u:large', '0:u:list'], ['u:small=1']]);
});

it('restores the expiry of hash fields, and the row that schedules it', async () => {
  const { redis, undo, mark, count } = await stage([]);
  await redis(0, 'HSET', 'u:h', 'a', '1', 'b', '2');
  await redis(0, 'HPEXPIREAT', 'u:h', String(2 ** 42), 'FIELDS', '1', 'a');
  const asOf = await mark();
  await redis(0, 'HPERSIST', 'u:h', 'FIELDS', '1', 'a');
  // The gateway deletes the row after the command.
  await mark();
  expect(await count(FIELD_DUE_ROWS)).toBe(0);
  expect(await undo('u:', { asOf })).toMatchObject({ restored: 1 });
  expect(await redis(0, 'HPEXPIRETIME', 'u:h', 'FIELDS', '2', 'a', 'b')).toBe(`array ${2 ** 42} -1`);
  expect(await count(FIELD_DUE_ROWS)).toBe(1);
});
