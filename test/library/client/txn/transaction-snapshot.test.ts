/** How a transaction takes its snapshot, if a read fails or a region refuses it. */

import { expect, it } from 'vitest';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ClusterTransaction } from '../../../../src/library/client/index.js';
import { SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

const READS = {
  get: async (txn: ClusterTransaction) => text(await txn.get('a')),
  scan: async (txn: ClusterTransaction) => text((await txn.scan().next())?.value),
};

it.each(['get', 'scan'] as const)('serves the %s of a view when PD starts after the stores', async (name) => {
  const world = new SimulatedCluster({ cuts: ['n'] });
  await world.settled(Promise.all(world.firstStartsOfStores()));
  const db = await world.connect();
  await world.settled(db.put('a', 'early'));
  const viewing = db.view(READS[name]);
  await world.settled(Promise.all(world.firstStartsOfPd()));
  expect(await world.settled(viewing)).toBe('early');
});

/** PD reads its own rows through the same class, but never these keys. */
const isRead = (call: Call): boolean => call.kind === 'get' && ['a', 'z'].includes(text(call.keys[0]) ?? '');

const HISTORY = { details: { reason: 'history', key: null, startTs: 0, conflictTs: 0 } };

it('moves all unfinished reads of a view to the new snapshot', async () => {
  const world = await startCluster({ stores: [1], cuts: ['n'] });
  const db = await world.connect();
  const write = (value: string): Promise<void> => db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value })));
  await world.settled(write('old'));
  let written: Promise<void> | undefined;
  const seen = new Set<number>();
  intercept(async (call, handle, regionId) => {
    if (!isRead(call) || seen.has(regionId)) return handle();
    seen.add(regionId);
    await (written ??= write('new'));
    if (regionId === 1) return refusal('NOKV_CONFLICT', HISTORY);
    await world.nap(100);
    return handle();
  });
  const values = await world.settled(db.view((txn) => Promise.all([txn.get('a'), txn.get('z')])));
  expect(values.map(text)).toEqual(['new', 'new']);
});

it('never moves the snapshot of a view after a row that it has read has changed', async () => {
  const world = await startCluster({ stores: [1], cuts: ['n'] });
  const db = await world.connect();
  const viewing = db.view(async (txn) => {
    await txn.get('a');
    await db.put('a', 'new');
    intercept((call, handle) => (isRead(call) ? refusal('NOKV_CONFLICT', HISTORY) : handle()));
    return txn.get('z');
  });
  await expect(world.settled(viewing)).rejects.toMatchObject({
    code: 'NOKV_CONFLICT',
    message: 'Cannot read at this snapshot: it is too old, or was taken while a region could not reach PD',
    details: { reason: 'history' },
  });
});

it('times out if a region refuses every snapshot of a view', async () => {
  const world = await startCluster({ stores: [1], cuts: ['n'] });
  const db = await world.connect({ timeoutMs: 2000 });
  await world.settled(db.get('a'));
  intercept((call, handle) => (isRead(call) ? refusal('NOKV_CONFLICT', HISTORY) : handle()));
  await expect(world.settled(db.view(READS.get))).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    cause: { code: 'NOKV_CHANGED' },
  });
});

it('keeps the snapshot of a first read that has failed', async () => {
  const world = await startCluster({ stores: [1], cuts: ['n'] });
  const db = await world.connect();
  await world.settled(db.put('a', 'old'));
  const txn = db.begin();
  const undo = intercept((call, handle) => (isRead(call) ? refusal('NOKV_REFUSED') : handle()));
  await expect(world.settled(txn.get('z'))).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
  undo();
  await world.settled(db.put('a', 'new'));
  expect(text(await world.settled(txn.get('a')))).toBe('old');
  txn.put('a', 'lost update');
  await expect(world.settled(txn.commit())).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});
