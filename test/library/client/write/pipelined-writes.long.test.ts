/**
 * Writes of one key that are not awaited: their order, their own results and errors, and the number of requests that
 * they take.
 */

import { expect, it } from 'vitest';
import type { NokvError } from '../../../../src/base/errors.js';
import { Prng } from '../../../../src/base/prng.js';
import type { WriteCall } from '../../../../src/cluster/rpc/messages/kv.js';
import { BUSY } from '../../../../src/cluster/rpc/request-cost.js';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { repetitions } from '../../../support/depth.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { inDoubt, intercept, refusal } from '../support/intercept.js';

async function start(cuts: readonly string[] = [], seed = 1) {
  const world = await startCluster({ cuts, seed, stores: [1] });
  const db = await world.connect();
  await world.settled(db.put('ready', ''));
  const requests: WriteCall[] = [];
  intercept((call, handle) => {
    if (call.kind === 'write') requests.push(call);
    return handle();
  });
  /** Resolves to the result or the error code of each call. */
  const results = (calls: readonly Promise<unknown>[]): Promise<unknown[]> =>
    world.settled(Promise.all(calls.map((call) => call.catch((error: unknown) => (error as NokvError).code))));
  const get = async (key: string): Promise<unknown> => text(await world.settled(db.get(key)));
  return { world, db, requests, results, get };
}

const times = <T>(length: number, call: (i: number) => T): T[] => Array.from({ length }, (_, i) => call(i));

it('keeps the order for a client that has no route to the key yet', async () => {
  const { world, results, get } = await start(Array.from('bcdefghijklmnopqrstu'));
  const fresh = await world.connect();
  expect(await results([fresh.add('z', 1), fresh.put('z', '100')])).toEqual([1, undefined]);
  expect(await get('z')).toBe('100');
});

it('keeps the order if the store refuses the earlier write at first', async () => {
  const { db, results, get } = await start();
  let attempts = 0;
  intercept((_call, handle) => (attempts++ === 0 ? refusal('NOKV_BUSY', { isRetryable: true }) : handle()));
  expect(await results([db.add('k', 1), db.put('k', '100')])).toEqual([1, undefined]);
  expect(await get('k')).toBe('100');
});

it('gives any burst the results that its writes have when each is awaited', async () => {
  const { world, db, results, get } = await start();
  const random = new Prng(5);
  const draw = (): ((key: string) => Promise<unknown>) => {
    const n = [1, 2, -3, 7, Number.MAX_SAFE_INTEGER][random.below(5)] as number;
    const ifValue = String(1 + random.below(2));
    const calls: ((key: string) => Promise<unknown>)[] = [
      (key) => db.put(key, n === 7 ? 'text' : String(n % 100)),
      (key) => db.put(key, String(n % 100), { keepExpiry: true }),
      (key) => db.put(key, String(n % 100), { ifValue }),
      (key) => db.put(key, '1', { ifAbsent: true }),
      (key) => db.del(key),
      (key) => db.add(key, Math.abs(n)),
      (key) => db.add(key, 1),
      (key) => db.min(key, n),
      (key) => db.max(key, n),
      (key) => db.batch([{ type: 'add', key, value: n }]),
      (key) => db.batch([{ type: 'put', key, value: '2', ifValue }]),
    ];
    return calls[random.below(calls.length)] as (typeof calls)[0];
  };
  for (let round = 0; round < repetitions(20, 60); round++) {
    const kinds = times(3, draw);
    const burst = times(8, () => kinds[random.below(3)] as (typeof kinds)[0]);
    const awaited: unknown[] = [];
    for (const call of burst) awaited.push(...(await results([call('a')])));
    expect(await results(burst.map((call) => call('b'))), `round ${round}`).toEqual(awaited);
    expect(await get('b')).toBe(await get('a'));
  }
  await world.settled(db.close());
});

type Call = (db: ClusterClient, i: number) => Promise<unknown>;

it.each<[string, Call, (i: number) => unknown]>([
  ['put', (db, i) => db.put('k', String(i)), () => undefined],
  ['max', (db, i) => db.max('k', i), (i) => i],
  ['add', (db) => db.add('k', 0.5), (i) => (i + 1) / 2],
  ['a refused add', (db) => db.add('text', 1), () => 'NOKV_ENCODING'],
])('sends the calls of %s on one key without waiting for each other', async (_name, call, resultOf) => {
  const { world, db, requests, results } = await start();
  await world.settled(db.put('text', 'text'));
  const timed = async (count: number): Promise<number> => {
    await world.settled(db.del('k'));
    requests.length = 0;
    const startUs = world.world.nowUs;
    expect(await results(times(count, (i) => call(db, i)))).toEqual(times(count, resultOf));
    expect(requests).toHaveLength(count);
    return world.world.nowUs - startUs;
  };
  // The times are simulated, so they count round trips.
  expect(await timed(100)).toBeLessThan(3 * (await timed(1)));
});

it('keeps the order of a long line in which the store refuses or loses some requests', async () => {
  const { db, results, get } = await start();
  const random = new Prng(7);
  intercept((_call, handle) => {
    if (random.chance(1, 300)) return refusal('NOKV_BUSY', { isRetryable: true });
    return random.chance(1, 300) ? handle().then(inDoubt) : handle();
  });
  expect(await results(times(1500, () => db.add('k', 1)))).toEqual(times(1500, (i) => i + 1));
  expect(await get('k')).toBe('1500');
});

it('works off a long line in few requests while the store is overloaded', async () => {
  const { db, requests, results } = await start();
  const random = new Prng(7);
  intercept((_call, handle) => (random.chance(1, 20) ? refusal(BUSY.code, BUSY) : handle()));
  expect(await results(times(1500, () => db.add('k', 1)))).toEqual(times(1500, (i) => i + 1));
  expect(requests.length).toBeLessThanOrEqual(RUNNING_MAX + 2 * 1500);
});

it('does not evaluate a refused add again after a later put, if the refusal is lost', async () => {
  const { world, db, results, get } = await start();
  await world.settled(db.put('k', 'text'));
  // The first counter of a client reads the recorded encodings, and that request must not be the lost one.
  await results([db.add('other', 1)]);
  let attempts = 0;
  intercept((_call, handle) => (attempts++ === 0 ? handle().then(inDoubt) : handle()));
  expect(await results([db.add('k', 1), db.put('k', '5')])).toEqual(['NOKV_TIMEOUT', undefined]);
  expect(await get('k')).toBe('5');
});

it.each([1, 10, 100])('works off a backlog of batches of which one in %d fails its condition', async (every) => {
  // With this seed, none of the simulator's rare slow syncs falls into the measurement.
  const { world, db, results, get } = await start([], 2);
  const record = (i: number) =>
    db.batch([
      { type: 'put', key: `event ${i}`, value: '', ifAbsent: true },
      { type: 'add', key: 'count', value: 1 },
    ]);
  await results(times(600 / every, (i) => record(i * every)));
  const timed = async (calls: () => Promise<unknown>[]): Promise<number> => {
    const startUs = world.world.nowUs;
    await results(calls());
    return world.world.nowUs - startUs;
  };
  const roundTripUs = await timed(() => [record(-1)]);
  expect(await timed(() => times(600, record))).toBeLessThan(12 * roundTripUs);
  expect(await get('count')).toBe('601');
});

it('fails only the batch whose condition or operation fails', async () => {
  const { world, db, results, get } = await start();
  await world.settled(db.put('text', 'text'));
  const count = { type: 'add', key: 'k', value: 1 } as const;
  for (const [bad, code] of [
    [{ type: 'del', key: 'text', ifValue: 'other' }, 'NOKV_CONFLICT'],
    [{ type: 'add', key: 'text', value: 1 }, 'NOKV_ENCODING'],
  ] as const) {
    const batches = times(5, (i) => db.batch(i === 2 ? [count, bad] : [count]));
    expect(await results(batches)).toEqual(times(5, (i) => (i === 2 ? code : undefined)));
  }
  expect(await get('k')).toBe('8');
});

it('lets a delete succeed beside a put that the store refuses', async () => {
  const { db, results } = await start();
  intercept((call, handle) => {
    const isPut = call.kind === 'write' && call.operations[0]?.type === 'put';
    return isPut ? refusal('NOKV_NO_SPACE') : handle();
  });
  expect(await results([db.del('k'), db.put('k', '')])).toEqual([undefined, 'NOKV_NO_SPACE']);
});

it('applies each write once, also if the response to the first is lost', async () => {
  const { db, results, get } = await start();
  let attempts = 0;
  intercept((_call, handle) => (attempts++ === 0 ? handle().then(inDoubt) : handle()));
  expect(await results(times(3, () => db.add('k', 2)))).toEqual([2, 4, 6]);
  expect(await get('k')).toBe('6');
});
