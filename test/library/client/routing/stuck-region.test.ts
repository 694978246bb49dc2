/** A region that makes no progress must not hold up a client's calls to the other regions of the same store. */

import { expect, it } from 'vitest';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

/** Starts one store with two regions, and a client that knows the routes to both. */
async function twoRegions() {
  const world = await startCluster({ cuts: ['n'], stores: [1] });
  const db = await world.connect();
  await world.settled(db.put('z', 'before'));
  await world.settled(db.getMany(['a', 'z']));
  const { clock } = world.clientEnv();
  return { world, db, clock };
}

it('serves one region while large writes to another are stuck', async () => {
  const { world, db, clock } = await twoRegions();
  let [arrived, released] = [0, 0];
  intercept(async (call, handle) => {
    if (call.kind === 'write' && ++arrived === 1) {
      await clock.sleep(2000);
      released++;
    }
    return handle();
  });
  const stuck = [1, 2].map(() => db.put('a', new Uint8Array(600_000)));
  await world.until(() => arrived > 0);
  const values = await world.settled(Promise.all([db.get('z'), db.get('z')]));
  expect([values.map(text), released]).toEqual([['before', 'before'], 0]);
  await world.settled(Promise.all(stuck));
});

it('serves one region while the calls to another exceed the limit on running calls', async () => {
  const { world, db, clock } = await twoRegions();
  let isStuck = true;
  const end = clock.sleep(4000).then(() => (isStuck = false));
  intercept(async (call, handle) => {
    if (call.kind === 'get' && text(call.keys[0]) === 'a') await end;
    return handle();
  });
  const stuck = Array.from({ length: 2 * RUNNING_MAX + 1 }, () => db.get('a'));
  const values = await world.settled(Promise.all([db.get('z'), db.get('z')]));
  expect([values.map(text), isStuck]).toEqual([['before', 'before'], true]);
  expect(new Set(await world.settled(Promise.all(stuck)))).toEqual(new Set([undefined]));
});

it('serves one region while the stuck calls to another begin with an estimate', async () => {
  const { world, db, clock } = await twoRegions();
  let [isStuck, hasArrived] = [true, false];
  const end = clock.sleep(4000).then(() => (isStuck = false));
  intercept(async (call, handle) => {
    hasArrived ||= call.kind === 'estimate';
    if (call.kind === 'estimate' || (call.kind === 'get' && text(call.keys[0]) === 'a')) await end;
    return handle();
  });
  const estimate = db.estimate({ prefix: 'a' });
  await world.until(() => hasArrived);
  const stuck = Array.from({ length: RUNNING_MAX }, () => db.get('a'));
  expect([text(await world.settled(db.get('z'))), isStuck]).toEqual(['before', true]);
  await world.settled(Promise.all(stuck));
  await world.settled(estimate);
});
