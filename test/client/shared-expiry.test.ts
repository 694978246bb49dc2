/** The rows of one write expire together, however many regions the write spans. */
import { expect, it } from 'vitest';
import { startCluster } from '../simulated-cluster.js';
import { text } from '../utf8.js';
import { intercept } from './intercept.js';

const KEYS = ['a', 'z'];

async function start() {
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect();
  const { clock } = world.clientEnv();
  const readAfter = async (ms: number) => {
    await world.settled(clock.sleep(ms));
    return (await world.settled(db.getMany(KEYS))).map(text);
  };
  return { world, db, clock, readAfter };
}

it('expires all rows of a batch at once, although one prewrite was delayed', async () => {
  const { world, db, clock, readAfter } = await start();
  intercept(async (call, handle) => {
    if (call.kind === 'lock' && text(call.operations[0]?.key) === 'z') await clock.sleep(1500);
    return handle();
  });
  await world.settled(db.batch(KEYS.map((key) => ({ type: 'put', key, value: 'v', ttlMs: 2000 }))));
  expect(await readAfter(0)).toEqual(['v', 'v']);
  expect(await readAfter(1000)).toEqual([undefined, undefined]);
});

it('counts the TTLs of a long transaction from its commit, not from its first read', async () => {
  const { world, db, clock, readAfter } = await start();
  const running = db.transaction(async (txn) => {
    await txn.get('a');
    await clock.sleep(3000);
    for (const key of KEYS) txn.put(key, 'v', { ttlMs: 2000 });
  });
  await world.settled(running);
  expect(await readAfter(1500)).toEqual(['v', 'v']);
  expect(await readAfter(1000)).toEqual([undefined, undefined]);
});
