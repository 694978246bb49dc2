/**
 * A read that takes several requests sees every write that was acknowledged before it began, and no row that had
 * expired by then.
 */

import { describe, expect, it } from 'vitest';
import type { ReadSnapshot } from '../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { type ClusterClient, connectWithEnv } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { FOUR_REGIONS, type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';
import { intercept, keepSecondaryLock, refusal } from './support/intercept.js';

/** More than the first page of a scan. */
const ROWS = Array.from({ length: 150 }, (_, i) => `u${String(i).padStart(3, '0')}`);

const putAll = (db: ClusterClient, keys: readonly string[], ttlMs?: number): Promise<void> =>
  db.batch(keys.map((key) => ({ type: 'put', key, value: 'v', ...(ttlMs ? { ttlMs } : {}) })));

/** Reads one key after the other at the snapshot of the first answer, as the Redis gateway does. */
async function stepReader(world: SimulatedCluster) {
  const { calls } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
  let at: ReadSnapshot | undefined;
  return async (key: string): Promise<string | undefined> => {
    const keys = [Buffer.from(key)];
    const call = { kind: 'get', family: FAMILY_DEFAULT, keys, bytesMax: 1e6, at } as const;
    const result = await world.settled(calls.run('get', call, 0));
    if (result.kind !== 'get') throw new Error('no answer');
    at ??= result.at;
    return text(result.values[0]?.value);
  };
}

describe('after an acknowledged commit whose secondary is still locked', () => {
  async function committed(seed: number, key: string) {
    const world = await startCluster({ seed, cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(putAll(db, ROWS));
    keepSecondaryLock(key);
    await world.settled(putAll(db, ['a', key]));
    return { world, db };
  }

  it.each([
    { key: 'u999', reverse: false, isPdAway: false },
    { key: 'u', reverse: true, isPdAway: false },
    { key: 'u999', reverse: false, isPdAway: true },
  ])('a later page has the row: %o', async ({ key, reverse, isPdAway }) => {
    const { world, db } = await committed(1, key);
    if (isPdAway) world.kill('pd');
    const rows = await world.settled(db.scan({ prefix: 'u', reverse }).take(1000));
    expect([rows.length, text(rows.at(-1)?.key)]).toEqual([ROWS.length + 1, key]);
  });

  it('a new watcher gets the whole transaction', async () => {
    const { world, db } = await committed(8, 'u999');
    const watcher = db.watch()[Symbol.asyncIterator]();
    const changes = [await world.settled(watcher.next()), await world.settled(watcher.next())];
    expect(changes.map(({ value }) => value)).toMatchObject([
      { key: new TextEncoder().encode('a'), isWhole: false },
      { key: new TextEncoder().encode('u999'), isWhole: true },
    ]);
  });

  it('a snapshot that was taken beside the lock is refused for that row alone', async () => {
    const { world } = await committed(2, 'u999');
    const read = await stepReader(world);
    expect([await read('u000'), await read('u001')]).toEqual(['v', 'v']);
    await expect(read('u999')).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
  });
});

describe('after a change of ranges', () => {
  it('a client that was idle across the first split reads the new region', async () => {
    const world = await startCluster({ seed: 3 });
    const [idle, other] = [await world.connect(), await world.connect()];
    await world.settled(putAll(idle, ['a', 'z']));
    await world.settled(idle.view((txn) => txn.get('a')));
    await world.settled(world.admin().split(Buffer.from('m')));
    await world.settled(other.put('z', 'new'));
    const reading = idle.view(async (txn) => [await txn.get('a'), await txn.get('z')]);
    expect((await world.settled(reading)).map(text)).toEqual(['v', 'new']);
  });

  it('the snapshot of a region does not serve the rows that it has merged in since', async () => {
    const world = await startCluster({ seed: 4, cuts: ['m'] });
    const db = await world.connect();
    await world.settled(db.put('a', 'v'));
    await world.settled(db.put('z', 'v'));
    const read = await stepReader(world);
    expect(await read('a')).toBe('v');
    await world.settled(world.admin().merge(2, 1));
    await expect(read('z')).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
  });
});

describe.each([{ cuts: [] }, { cuts: ['m'] }])('with regions cut at $cuts', ({ cuts }) => {
  it('no later request reads a row that expired while the region was idle', async () => {
    const world = await startCluster({ seed: 5, cuts });
    const db = await world.connect();
    await world.settled(putAll(db, ROWS));
    await world.settled(putAll(db, ['u998'], 500));
    await world.pass(3_000);
    expect(await world.settled(db.count({ prefix: 'u' }))).toBe(ROWS.length);
    await world.settled(putAll(db, ['u999'], 500));
    await world.pass(3_000);
    const reading = db.view(async (txn) => [await txn.has('u000'), await txn.has('u999')]);
    expect(await world.settled(reading)).toEqual([true, false]);
  });
});

describe('a scan', () => {
  it.each(['expires', 'rolls back', 'commits'])('fails when its transaction %s', async (end) => {
    const world = await startCluster({ seed: 6 });
    const db = await world.connect();
    await world.settled(putAll(db, ROWS));
    const txn = db.begin({ timeoutMs: 1_000 });
    const [scan, finished] = [txn.scan(), txn.scan({ limit: 1 })];
    await world.settled(Promise.all([scan.next(), finished.take(2)]));
    if (end === 'rolls back') txn.rollback();
    if (end === 'commits') await txn.commit();
    await world.pass(2_000);
    const code = end === 'expires' ? 'NOKV_TXN_EXPIRED' : 'NOKV_TXN_DONE';
    await expect(scan.next()).rejects.toMatchObject({ code });
    expect(await finished.next()).toBeUndefined();
  });

  it.each(['scan', 'get', 'put', 'commit'] as const)(
    'lets its transaction run again when a prefetched page is refused and %s follows',
    async (next) => {
      const world = await startCluster({ seed: 10 });
      const db = await world.connect();
      // The first two pages end with u10099. The third is the first that the client prefetches.
      const keys = Array.from({ length: 10_150 }, (_, i) => `u${String(i).padStart(5, '0')}`);
      await world.settled(putAll(db, keys));
      let refusals = 1;
      intercept((call, handle) => {
        const isLater = call.kind === 'scan' && text(call.start)?.startsWith('u10099') === true;
        return isLater && refusals-- > 0 ? refusal('NOKV_CHANGED') : handle();
      });
      let runs = 0;
      const running = db.transaction(async (txn) => {
        runs++;
        const scan = txn.scan();
        await scan.take(101);
        await world.nap(100);
        if (next === 'scan') expect(await scan.take(keys.length)).toHaveLength(keys.length - 101);
        if (next === 'get') await txn.get('a');
        if (next === 'put') txn.put('a', 'v');
        return runs;
      });
      expect([await world.settled(running), refusals]).toEqual([2, -1]);
    },
  );

  it('lets its transaction run again when a prefetched page is refused while a get is in flight', async () => {
    const world = await startCluster({ seed: 10 });
    const db = await world.connect();
    await world.settled(putAll(db, ROWS));
    let runs = 0;
    intercept((call, handle) => {
      const isLater = call.kind === 'scan' && text(call.start)?.startsWith('u099') === true;
      const isGet = call.kind === 'get' && call.keys.length > 0;
      return runs === 1 && (isLater || isGet) ? refusal('NOKV_CHANGED') : handle();
    });
    const running = db.transaction(async (txn) => {
      runs++;
      await txn.scan().next();
      await txn.get('a');
      return runs;
    });
    expect(await world.settled(running)).toBe(2);
  });

  it('gives each row once to reads that overlap', async () => {
    const world = await startCluster({ seed: 7 });
    const db = await world.connect();
    await world.settled(putAll(db, ROWS));
    for (const scan of [db.scan(), db.begin().scan()]) {
      const rows = await world.settled(Promise.all(ROWS.map(() => scan.next())));
      expect(rows.map((row) => text(row?.key)).sort()).toEqual(ROWS);
    }
  });
});

describe.each(['client', 'transaction'])('a scan of a %s whose page fails', (owner) => {
  /** Opens a scan whose pages after the key `lastServed` time out, until `heal` is called. */
  async function failingScan(rows: readonly string[], lastServed: string) {
    const world = await startCluster({ seed: 12 });
    const db = await world.connect({ timeoutMs: 1000 });
    // Two large values fill a page.
    const valueOf = (key: string) => new Uint8Array(key.startsWith('large') ? 600_000 : 1);
    await world.settled(db.batch(rows.map((key) => ({ type: 'put', key, value: valueOf(key) }))));
    const heal = intercept((call, handle) =>
      call.kind === 'scan' && (text(call.start) ?? '') > lastServed
        ? refusal('NOKV_BUSY', { isRetryable: true })
        : handle(),
    );
    const scan = (owner === 'client' ? db : db.begin()).scan();
    const take = async (count: number) => (await world.settled(scan.take(count))).map(({ key }) => text(key));
    return { take, heal };
  }

  it('omits no row when `take` is called again', async () => {
    const { take, heal } = await failingScan(ROWS, 'u099');
    await expect(take(200)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
    heal();
    expect(await take(200)).toEqual(ROWS);
  });

  it('fetches the page again if it was a prefetched one', async () => {
    const rows = [1, 2, 3, 4, 5].map((i) => `large${i}`);
    const { take, heal } = await failingScan(rows, 'large4');
    await expect(take(5)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
    heal();
    expect(await take(5)).toEqual(rows);
  });
});

it('a getMany with 4 MiB of keys reads many regions', async () => {
  const cuts = Array.from({ length: 70 }, (_, i) => `k${100 + i}`);
  const world = await startCluster({ seed: 13, cuts, stores: [1] });
  const db = await world.connect();
  const keys = cuts.map((cut) => cut.padEnd(59_000, 'x'));
  await world.settled(db.put(keys[69]!, 'last'));
  const values = (await world.settled(db.getMany(keys))).map(text);
  expect(values).toEqual(keys.map((_, i) => (i === 69 ? 'last' : undefined)));
});

it('a read with staleMs returns the newest rows if a region considers its time to be in the future', async () => {
  const world = await startCluster({ seed: 9, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await world.settled(putAll(db, ROWS));
  await world.settled(db.get('a'));
  intercept((call, handle) => ('at' in call && call.at?.version === 0 ? refusal('NOKV_INVALID') : handle()));
  expect(text(await world.settled(db.get('u000', { staleMs: 3_000 })))).toBe('v');
  expect(await world.settled(db.count({ prefix: 'u', staleMs: 3_000 }))).toBe(ROWS.length);
  await expect(world.settled(db.get('u000', { asOf: 1 }))).rejects.toMatchObject({
    code: 'NOKV_INVALID',
  });
});

it('a later page of a scan with staleMs waits for a region whose time is behind', async () => {
  const world = await startCluster({ seed: 9, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await world.settled(putAll(db, ROWS));
  await world.settled(world.nap(4_000));
  await world.settled(db.get('a'));
  let refusals = 3;
  intercept((call, handle) => {
    const isLater = call.kind === 'scan' && text(call.start)?.startsWith('u099') === true;
    if (isLater) expect(call.at?.version).toBe(0);
    return isLater && refusals-- > 0 ? refusal('NOKV_INVALID') : handle();
  });
  const count = () => world.settled(db.count({ prefix: 'u', staleMs: 3_000 }));
  expect(await count()).toBe(ROWS.length);
  await world.settled(db.get('a'));
  refusals = Infinity;
  await expect(count()).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
});

describe('a read at a time when one region ordered its writes without PD', () => {
  /** The keys fill exactly one request of `getMany`. */
  const fullPage = (prefix: string): string[] =>
    Array.from({ length: 4096 }, (_, i) => `${prefix}${i}`.padEnd(1024 - 8, '.'));

  async function afterOutage(started?: SimulatedCluster) {
    const world = started ?? (await startCluster({ seed: 10, cuts: ['n'] }));
    const db = await world.connect();
    await world.settled(putAll(db, ['a0', 'z']));
    world.kill('pd');
    await world.settled(db.put('z', '1'));
    await world.settled(world.nap(1_000));
    const asOf = world.clientEnv().clock.nowMs();
    await world.settled(world.nap(1_000));
    await world.settled(db.put('z', '2'));
    await world.restart('pd');
    await world.settled(world.nap(3_000));
    await world.settled(putAll(db, ['a0', 'z']));
    return { world, db, asOf };
  }

  it.each<[string, (db: ClusterClient, asOf: number) => Promise<unknown>]>([
    ['one request', (db, asOf) => db.getMany(['a0', 'z'], { asOf })],
    ['a scan without rows in its first region', (db, asOf) => db.count({ gte: 'b', asOf })],
    ['a getMany whose last page has its own region', (db, asOf) => db.getMany([...fullPage('a'), 'z'], { asOf })],
    ['a getMany whose first page has its own region', (db, asOf) => db.getMany([...fullPage('z'), 'a0'], { asOf })],
  ])('is refused if it spans regions: %s', async (_what, read) => {
    const { world, db, asOf } = await afterOutage();
    await expect(world.settled(read(db, asOf))).rejects.toThrow(/no consistent snapshot/);
  });

  it('is refused if a paged getMany learns only between its pages that it spans regions', async () => {
    const world = await startCluster({ seed: 10, cuts: ['n'] });
    // This client is connected to every store before the split, so it gets no new routes from a handshake.
    await world.settled(world.nap(1_000));
    const idle = await world.settled(connectWithEnv(world.clientEnv(), world.addresses));
    await world.settled(idle.put('z', '0'));
    await world.settled(world.nap(1_000));
    const admin = world.admin();
    await world.settled(admin.split(Buffer.from('t')));
    const { asOf } = await afterOutage(world);
    const reading = idle.getMany([...fullPage('o'), 'z'], { asOf });
    await expect(world.settled(reading)).rejects.toThrow(/no consistent snapshot/);
  });

  it('is served if it stays within the region', async () => {
    const { world, db, asOf } = await afterOutage();
    expect(await world.settled(db.count({ gte: 'n', asOf }))).toBe(1);
    const values = await world.settled(db.getMany([...fullPage('z'), 'z'], { asOf }));
    expect(text(values.at(-1))).toBe('1');
  });
});
