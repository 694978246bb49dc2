/** A client that connects before the regions have started does not know yet that there are several. */

import { expect, it } from 'vitest';
import type { ClusterTransaction } from '../../../../src/library/client/index.js';
import { FOUR_REGIONS, startCluster } from '../../../support/simulated-cluster.js';

it.each<[string, (txn: ClusterTransaction) => Promise<unknown>]>([
  ['get', (txn) => txn.get('z')],
  ['scan', (txn) => txn.scan().take(5)],
])('takes a snapshot of all regions, so that a %s in another region causes no retry', async (_, read) => {
  const world = await startCluster({ cuts: FOUR_REGIONS });
  const db = await world.connect();
  let attempts = 0;
  const written = db.transaction(async (txn) => {
    attempts++;
    await txn.get('a');
    await read(txn);
    txn.put('z', '1');
  });
  await world.settled(written);
  expect([attempts, await world.settled(db.has('z'))]).toEqual([1, true]);
  await world.settled(db.close());
});
