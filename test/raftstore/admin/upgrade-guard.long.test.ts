/** During an upgrade, a leader logs nothing that an older member cannot apply. */

import { expect, it, vi } from 'vitest';
import type * as Records from '../../../src/rpc/messages/cluster-record.js';
import type * as Greeting from '../../../src/rpc/net/handshake.js';
import { startCluster } from '../../support/simulated-cluster.js';

/** These stores say that they speak version 2 of the protocol. */
const oldStores = vi.hoisted(() => new Set<number>());

vi.mock('../../../src/rpc/net/handshake.js', async (original) => {
  const greeting = await original<typeof Greeting>();
  const readHello: typeof greeting.readHello = (fields) => {
    const hello = greeting.readHello(fields);
    const isOld = oldStores.has(hello.storeId) || oldStores.has(hello.wantedStoreId);
    return isOld ? { ...hello, versionMax: 2 } : hello;
  };
  return { ...greeting, readHello };
});

// Only a cluster of version 1 admits such stores.
vi.mock('../../../src/rpc/messages/cluster-record.js', async (original) => {
  const records = await original<typeof Records>();
  return { ...records, newClusterRecord: () => records.LEGACY_RECORD };
});

it('the empty key is refused until the last member is upgraded', async () => {
  for (const id of [2, 3]) oldStores.add(id);
  const cluster = await startCluster({ cuts: ['n'] });
  const db = await cluster.connect();
  const putBoth = (key: string): Promise<unknown> =>
    db.batch([key, 'z'].map((one) => ({ type: 'put', key: one, value: `with ${key}` })));
  await cluster.settled(putBoth('a'));
  const spies = [...cluster.nodes.values()].flatMap(({ store }) =>
    [...store.peers].map((peer) => vi.spyOn(peer, 'onApplied')),
  );

  for (const write of [() => db.put('', 'v'), () => db.del(''), () => putBoth('')]) {
    await expect(cluster.settled(write())).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      outcome: 'none',
    });
  }
  expect(Buffer.from((await cluster.settled(db.get('z')))!).toString()).toBe('with a');
  await cluster.settled(putBoth('b'));
  const keys = spies
    .flatMap((spy) => spy.mock.calls.flatMap(([, , entries]) => entries))
    .flatMap(({ operations }) => operations.map(({ key }) => Buffer.from(key).toString()));
  expect(keys).toContain('b');
  // A rollback would store its outcome under the empty key.
  expect(keys).not.toContain('');

  for (const id of oldStores) {
    oldStores.delete(id);
    cluster.kill(id);
    await cluster.restart(id);
    await cluster.world.run(5000);
  }
  await cluster.settled(putBoth(''));
  expect(await cluster.settled(db.has(''))).toBe(true);
});
