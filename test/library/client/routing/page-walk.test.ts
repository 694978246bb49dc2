/** Calls that pass many regions, each of which answers slowly. */

import { expect, it } from 'vitest';
import type { ConnectOptions } from '../../../../src/library/client/index.js';
import type { Database } from '../../../../src/library/types/database.js';
import { ENCODINGS, storedKey } from '../../../conformance/forms.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { inDoubt, intercept, isCommitOf, refusal } from '../support/intercept.js';

const REGIONS = 40;
const SCAN_MS = 200;
const keyAt = (i: number): string => `k${String(i).padStart(2, '0')}`;
const IDS = Array.from({ length: REGIONS }, (_, i) => i);

/** Region `i + 1` begins at `cutAt(i)`. `scanned` receives the region of each request for a scan. */
async function start(options: ConnectOptions = {}, cutAt: (i: number) => string | Uint8Array = keyAt) {
  const world = await startCluster({ stores: [1], cuts: IDS.slice(1).map(cutAt) });
  await world.settled((await world.connect()).count());
  const db = (await world.connect({
    ...ENCODINGS,
    timeoutMs: 1000,
    ...options,
  })) as unknown as Database<string, number>;
  const scanned: number[] = [];
  intercept(async (call, handle, regionId) => {
    if (call.kind !== 'scan') return handle();
    scanned.push(regionId);
    await world.nap(SCAN_MS);
    return handle();
  });
  // The first write looks for older rows before it records the encodings, so `scanned` begins again with each scan.
  const keysOf = async (range: object): Promise<string[]> => {
    scanned.length = 0;
    return (await world.settled(Promise.resolve(db.scan(range).take(1000)))).map(({ key }) => key);
  };
  return { world, db, scanned, keysOf };
}

/** A page that ends in this region has read ahead in the next one. */
const LAST = 4;

/** The refusal of a region that has served nothing at the snapshot. */
const HISTORY = { details: { reason: 'history', key: null, startTs: 0, conflictTs: 0 } };

it.each([false, true])('finds a row behind many empty regions, and reads ahead (reverse: %s)', async (reverse) => {
  const { world, db, scanned, keysOf } = await start();
  const key = keyAt(reverse ? 0 : REGIONS - 1);
  await world.settled(db.put(key, 1));
  const fromUs = world.world.nowUs;
  expect(await keysOf({ reverse, limit: 1 })).toEqual([key]);
  expect(scanned).toHaveLength(REGIONS);
  expect((world.world.nowUs - fromUs) / 1000).toBeLessThan((REGIONS * SCAN_MS) / 3);
});

it('keeps its deadline with strictTimeout', async () => {
  const { keysOf } = await start({ strictTimeout: true });
  await expect(keysOf({})).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
});

it('counts, deletes and clears a range of many regions', async () => {
  const { world, db } = await start();
  for (const remove of [() => db.clear(), () => db.deleteRange('a', 'z')]) {
    await world.settled(db.put(keyAt(REGIONS - 1), 1));
    expect(await world.settled(db.count())).toBe(1);
    await world.settled(remove());
    expect(await world.settled(db.count())).toBe(0);
  }
});

it('defines and indexes a collection whose range has many empty regions', async () => {
  const { world, db } = await start({}, (i) => storedKey(['users', '\0r'], keyAt(i)));
  const users = await world.settled(db.define<string, { age: number }>('users', ENCODINGS));
  await world.settled(users.put(keyAt(REGIONS), { age: 1 }));
  const byAge = await world.settled(users.index('age', { fields: ['age'] }));
  expect(await world.settled(byAge.count())).toBe(1);
  await world.settled(users.drop());
  expect(await world.settled(db.count())).toBe(0);
});

it('ends a page within a response that was requested ahead, and loses no row', async () => {
  const { world, db, keysOf } = await start();
  const keys = IDS.flatMap((i) => IDS.slice(0, 7).map((j) => `${keyAt(i)}-${j}`));
  await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: 1 }))));
  expect(await keysOf({})).toEqual(keys);
  expect(await keysOf({ limit: 60 })).toEqual(keys.slice(0, 60));
  expect(await keysOf({ reverse: true, limit: 150 })).toEqual(keys.toReversed().slice(0, 150));
});

it('sends no needless request for a page that ends in its second region', async () => {
  const { world, db, scanned, keysOf } = await start();
  await world.settled(db.put(keyAt(1), 1));
  await keysOf({ limit: 1 });
  expect(scanned).toEqual([1, 2]);
});

it('keeps its position and its rows when a region splits', async () => {
  const { world, db, scanned, keysOf } = await start();
  const keys = [keyAt(0), 'k30a', 'k30z'];
  for (const key of keys) await world.settled(db.put(key, 1));
  await keysOf({});
  await world.settled(world.admin().split(Buffer.from('k30m')));
  expect(await keysOf({})).toEqual(keys);
  expect(scanned.filter((id) => id === 1)).toHaveLength(1);
});

it('times out if a late region refuses every snapshot', async () => {
  const { keysOf } = await start();
  intercept((call, handle, regionId) =>
    call.kind === 'scan' && regionId === 3 ? refusal('NOKV_CONFLICT', HISTORY) : handle(),
  );
  await expect(keysOf({})).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
});

it.each(['returns', 'throws'])('cancels its requests ahead when it %s', async (end) => {
  const { world, db, keysOf } = await start({ timeoutMs: 10_000 });
  await world.settled(db.put(keyAt(LAST - 1), 1));
  let needless = 0;
  intercept((call, handle, regionId) => {
    if (call.kind !== 'scan' || regionId < LAST) return handle();
    if (regionId === LAST) {
      return world.nap(SCAN_MS).then(() => (end === 'returns' ? handle() : refusal('NOKV_REFUSED')));
    }
    needless++;
    return inDoubt();
  });
  const keys = await keysOf({ limit: 1 }).catch(() => []);
  expect(keys).toEqual(end === 'returns' ? [keyAt(LAST - 1)] : []);
  await world.pass(10);
  expect(needless).toBeGreaterThan(0);
  needless = 0;
  await world.pass(1000);
  expect(needless).toBe(0);
  const fromUs = world.world.nowUs;
  await world.settled(db.close());
  expect((world.world.nowUs - fromUs) / 1000).toBeLessThan(SCAN_MS);
});

it.each(['open', 'unknown'])('stops waiting for a lock ahead whose status is %s', async (status) => {
  const { world, db, scanned, keysOf } = await start({ timeoutMs: 10_000 });
  await world.settled(db.put(keyAt(LAST - 1), 1));
  const keys = [keyAt(LAST), keyAt(LAST + 1)];
  let checks = 0;
  intercept((call, handle) => {
    if (keys.some((key) => isCommitOf(call, key))) return inDoubt();
    if (call.kind !== 'resolve' || call.step !== 'ask') return handle();
    checks++;
    return status === 'open' ? handle() : inDoubt();
  });
  const writer = await world.connect();
  writer.batch(keys.map((key) => ({ type: 'put', key, value: '1' }))).catch(() => undefined);
  await world.pass(100);
  // The page ends only after the request ahead has met the lock.
  intercept(async (call, handle, regionId) => {
    if (call.kind === 'scan' && regionId === LAST) await world.nap(3 * SCAN_MS);
    return handle();
  });
  expect(await keysOf({ limit: 1 })).toEqual([keyAt(LAST - 1)]);
  await world.pass(10);
  expect(checks).toBeGreaterThan(0);
  checks = scanned.length = 0;
  await world.pass(1000);
  expect({ checks, scanned }).toEqual({ checks: 0, scanned: [] });
});

it('times out if a range delete passes the same regions in every attempt', async () => {
  const world = await startCluster({ stores: [1], cuts: ['g', 'n'] });
  const db = await world.connect({ timeoutMs: 1000 });
  await world.settled(db.put('x', '1'));
  intercept((call, handle, regionId) =>
    call.kind === 'prewrite' && regionId === 3 ? refusal('NOKV_EPOCH') : handle(),
  );
  await expect(world.settled(db.deleteRange('a', 'z'), 3000)).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome: 'none',
  });
});
