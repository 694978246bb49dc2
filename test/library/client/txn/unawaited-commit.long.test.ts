/** The function of a transaction need not await its own commit. An unhandled rejection fails the test. */

import { expect, it } from 'vitest';
import { startCluster } from '../../../support/simulated-cluster.js';
import { intercept, refusal } from '../support/intercept.js';

it('retries a conflict of a commit that the function did not await, without an unhandled rejection', async () => {
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect();
  let runs = 0;
  const running = db.transaction(async (txn) => {
    await txn.get('a');
    if (runs++ === 0) await db.put('a', 'other');
    txn.put('a', Uint8Array.of(runs));
    void txn.commit();
  });
  await world.settled(running);
  expect(await world.settled(db.get('a'))).toEqual(Uint8Array.of(2));
});

it('reports once that the transaction expired before a commit that the function did not await', async () => {
  const world = await startCluster({ seed: 2 });
  const db = await world.connect();
  const running = db.transaction(
    async (txn) => {
      txn.put('a', 'v');
      await world.nap(100);
      void txn.commit();
    },
    { timeoutMs: 50 },
  );
  expect(await world.settled(running.catch(String))).toContain('longer than its time limit');
});

it('retries if a read met a conflict before a commit that the function did not await', async () => {
  const world = await startCluster({ seed: 3 });
  const db = await world.connect();
  const undo = intercept((call, handle) => (call.kind === 'get' ? refusal('NOKV_CHANGED') : handle()));
  let runs = 0;
  const running = db.transaction(async (txn) => {
    await txn.get('a').catch(undo);
    if (txn.isOpen) txn.put('a', 'v');
    runs++;
    void txn.commit();
  });
  await world.settled(running);
  expect([runs, await world.settled(db.has('a'))]).toEqual([2, true]);
});
