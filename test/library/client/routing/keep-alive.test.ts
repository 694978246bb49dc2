/**
 * Calls that keep something alive must not wait behind ordinary calls, neither in the client nor in a node's admission
 * control.
 */

import { expect, it } from 'vitest';
import { isKeepAlive } from '../../../../src/cluster/rpc/request-cost.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { ClusterClient } from '../../../../src/library/client/cluster-client.js';
import { holdHistory } from '../../../../src/library/client/history-hold.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import type { ClusterTransaction } from '../../../../src/library/client/txn/transaction.js';
import { ClientView } from '../../../../src/library/client/typed/client-view.js';
import { BYTE_ROWS } from '../../../../src/library/encoding/call-options.js';
import type { LockOptions } from '../../../../src/library/locks/types.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

/**
 * Starts a cluster whose store leaves the reads and writes of the keys `stuck...` unanswered until `resume` is called.
 */
async function start() {
  const world = await startCluster({ stores: [1] });
  const env = world.clientEnv();
  const reaching = reachCluster(env, world.addresses, { timeoutMs: 100_000 });
  const { calls, nodes } = await world.settled(reaching);
  const db = new ClusterClient(env, calls, nodes);
  await world.settled(db.put('ready', ''));
  let resume = (): void => undefined;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  intercept(async (call, handle) => {
    const row = call.kind === 'write' ? call.operations[0]?.key : undefined;
    if (text(call.kind === 'get' ? call.keys[0] : row)?.startsWith('stuck') === true) await resumed;
    return handle();
  });
  return { world, env, calls, db, resume };
}

const lockOf = (db: ClusterClient, name: string, options?: LockOptions) =>
  new ClientView(db, BYTE_ROWS).lock(name, options);

const burst = <T>(call: (key: string) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: RUNNING_MAX + 10 }, (_, i) => call(`stuck ${i}`)));

it('renews and releases a lock despite a burst of reads', async () => {
  const { world, db, resume } = await start();
  const lock = await world.settled(lockOf(db, 'job', { ttlMs: 300 }));
  const reads = burst((key) => db.get(key));
  await world.settled(world.nap(1000));
  expect(lock.isHeld).toBe(true);
  await world.settled(lock.unlock(), 100);
  resume();
  await world.settled(reads);
});

it('renews a hold on a snapshot despite a burst of reads', async () => {
  const { world, env, calls, db, resume } = await start();
  const hold = await world.settled(holdHistory(env, calls));
  const reads = burst((key) => db.get(key));
  let renewals = 0;
  intercept((call, handle) => {
    if (call.kind === 'get' && call.at?.version === hold.at.version) renewals++;
    return handle();
  });
  await world.until(() => renewals > 0, 11_000);
  hold.release();
  resume();
  expect(await world.settled(reads)).toHaveLength(RUNNING_MAX + 10);
});

it("sends the write of a reservation's holder past the writes that wait at the leader", async () => {
  const { world, env, calls, db, resume } = await start();
  const hold = await world.settled(holdHistory(env, calls));
  const writes = burst((key) => db.put(key, ''));
  await world.settled(world.nap(10));
  const [family, key] = [FAMILY_DEFAULT, Buffer.from('a')];
  const operations = [{ type: 'del', family, key }] as const;
  const unchanged = [{ family, rows: { key }, since: hold.at.version, expiresAt: 0 }];
  const call = { kind: 'write', conditions: [], unchanged, operations, holder: 7 } as const;
  const commit = calls.run('commit', call, 1);
  expect(await world.settled(commit, 100)).toMatchObject({ unmet: -1 });
  hold.release();
  resume();
  await world.settled(writes);
});

it('leaves acquisitions, and other rows of the column family, to flow control', async () => {
  const { world, db } = await start();
  const seen: boolean[] = [];
  intercept((call, handle) => {
    if (call.kind === 'write') seen.push(isKeepAlive(call));
    return handle();
  });
  await world.settled(db.put('l', '', { columnFamily: 'lock', ifAbsent: true }));
  await world.settled((await world.settled(lockOf(db, 'job'))).unlock());
  expect(seen).toEqual([false, false, true]);
});

/** Runs a transaction that loses once, and calls `atTurn` in the attempt that holds its reservation. */
function afterConflict(db: ClusterClient, atTurn: (txn: ClusterTransaction) => Promise<unknown>) {
  let attempts = 0;
  const fn = async (txn: ClusterTransaction): Promise<void> => {
    if (attempts++ > 0) await atTurn(txn);
    await txn.get('a');
    txn.put('a', 'mine');
    if (attempts === 1) await db.put('a', 'rival');
  };
  return db.transaction(fn, { retries: 1 });
}

it("sends the reads of a reservation's holder past a burst of other reads", async () => {
  const { world, db, resume } = await start();
  let reads: Promise<unknown> = Promise.resolve();
  const running = afterConflict(db, async (txn) => {
    reads = burst((key) => db.get(key));
    await world.nap(10);
    await txn.get('b');
    await txn.getMany(['c', 'd']);
    for await (const { key } of txn.scan({ prefix: 'r' })) expect(text(key)).toBe('ready');
  });
  await world.settled(running, 400);
  resume();
  await world.settled(reads);
});

it("leaves a burst of a holder's own reads to flow control", async () => {
  const { world, db, resume } = await start();
  const running = afterConflict(db, async (txn) => {
    // All later reads wait for the first one, which takes the snapshot.
    await txn.get('b');
    await Promise.all(Array.from({ length: 3 * RUNNING_MAX }, (_, i) => txn.get(`stuck ${i}`)));
  });
  let arrived = 0;
  intercept((call, handle) => {
    if (call.kind === 'get') arrived++;
    return handle();
  });
  await world.settled(world.nap(200));
  expect(arrived).toBeGreaterThan(RUNNING_MAX);
  expect(arrived).toBeLessThan(2 * RUNNING_MAX);
  resume();
  await world.settled(running);
});
