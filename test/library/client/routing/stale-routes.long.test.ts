/**
 * A client whose routes are stale or missing finds the regions again, and takes no snapshot whose range it does not
 * know.
 */

import { expect, it, onTestFinished } from 'vitest';
import { Regions } from '../../../../src/cluster/raftstore/regions.js';
import { patch } from '../../../support/patch.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { regionsCutAt } from '../../../support/simulated-world.js';
import { text } from '../../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

/** Returns a client that has just used the key `z`, so that it has a route for it. */
async function informedClient(world: SimulatedCluster, timeoutMs = 10_000) {
  await world.settled((await world.connect()).put('z', 'old'));
  const db = await world.connect({ timeoutMs });
  expect(text(await world.settled(db.get('z')))).toBe('old');
  return db;
}

it('follows a split although its timeout is short', async () => {
  const world = await startCluster();
  const db = await informedClient(world, 50);
  await world.settled(world.admin().split(Buffer.from('m')));
  await world.pass(1000);
  expect(text(await world.settled(db.get('z')))).toBe('old');
});

it('finds a region after all stores of its cached route have been replaced', async () => {
  const regions = regionsCutAt([], [1, 2, 3]);
  const world = await startCluster({ seed: 2, stores: [1, 2, 3, 4, 5, 6], regions });
  const db = await informedClient(world);
  for (const replaces of [1, 2, 3]) {
    const change = { region: 1, store: replaces + 3, replaces, wait: 30_000 };
    await world.settled(world.admin().addPeer(change));
  }
  for (const store of [1, 2, 3]) world.kill(store);
  await world.pass(10_000);
  expect(text(await world.settled(db.get('z')))).toBe('old');
});

it('reroutes a call whose region was merged away so long ago that no store remembers it', async () => {
  const world = await startCluster({ seed: 3, cuts: ['m'] });
  const db = await informedClient(world);
  await world.settled(world.admin().merge(2, 1));
  await world.pass(1000);
  onTestFinished(patch(Regions.prototype, 'mergeTargetOf', () => () => undefined));
  await world.settled(db.put('z', 'new'));
  expect(text(await world.settled(db.get('z')))).toBe('new');
});

it('misses no write of a merged region in a transaction that began without routes', async () => {
  const world = await startCluster({ seed: 4, cuts: ['m'] });
  const writer = await informedClient(world);
  await world.settled(writer.put('a', 'old'));
  await world.pass(100);
  await world.settled(writer.put('z', 'new'));
  // The status responses fail until the first read has arrived.
  const undo = intercept((call, handle) => {
    if (call.kind === 'get' && call.keys.length > 0) undo();
    return call.kind === 'status' ? refusal('NOKV_BUSY') : handle();
  });
  const txn = (await world.connect()).begin();
  await world.settled(txn.get('a'));
  await world.settled(world.admin().merge(2, 1));
  expect(text(await world.settled(txn.get('z')))).toBe('new');
});
