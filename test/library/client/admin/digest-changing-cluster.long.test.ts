/** A comparison of all replicas, while the regions of a simulated cluster split, merge and move. */

import { expect, it, onTestFinished } from 'vitest';
import { AdminSession } from '../../../../src/library/client/admin/admin-session.js';
import type { ClusterDigest } from '../../../../src/library/client/admin/digest-regions.js';
import { wrapMethod } from '../../../support/patch.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { utf8 } from '../../../support/utf8.js';

async function started() {
  const world = await startCluster({ cuts: ['g', 'n'], pd: { schedule: { isBalancing: false } } });
  const db = await world.connect();
  for (const key of ['a', 'h', 'o', 'z']) await world.settled(db.put(key, 'first'));
  await world.pass(100);
  const { families } = await world.settled(world.admin().digest());
  return { world, db, families };
}

/** Compares the replicas. `change` runs before the first request for a page of each region. */
function digestWith(
  world: SimulatedCluster,
  change: (regionId: number) => Promise<unknown> | undefined,
): Promise<ClusterDigest> {
  const seen = new Set<number>();
  onTestFinished(
    wrapMethod(AdminSession.prototype, 'send', async function (original, node, call, options) {
      const regionId = options?.regionId ?? 0;
      if (call.kind === 'digest' && !seen.has(regionId)) {
        seen.add(regionId);
        await change(regionId);
      }
      return original.call(this, node, call, options);
    }),
  );
  return world.settled(world.admin().digest());
}

const problemsOf = ({ replicas }: ClusterDigest) =>
  replicas.filter(({ problem, difference }) => problem !== '' || difference !== undefined);

it('ends although the last region keeps splitting, with the digest of its start', async () => {
  const { world, db, families } = await started();
  let splits = 0;
  const found = await digestWith(world, async () => {
    if (splits === 12) return;
    await db.put(`y${splits}`, 'later');
    await world.admin().split(utf8(`p${10 + splits++}`));
  });
  expect(splits).toBe(12);
  expect(problemsOf(found)).toEqual([]);
  expect(found).toMatchObject({ families, isOneSnapshot: true });
  expect(found.replicas).toHaveLength(3 * (3 + splits));
});

it('counts each row once if a region merges into one that is already compared', async () => {
  const { world, families } = await started();
  const found = await digestWith(world, (id) => (id === 3 ? world.admin().merge(3) : undefined));
  expect(problemsOf(found)).toEqual([]);
  expect(found.families).toEqual(families);
  expect(found.replicas.map(({ region }) => region)).toEqual([1, 1, 1, 2, 2, 2]);
});

it('follows a replica that moves to a store which has joined meanwhile', async () => {
  const { world, families } = await started();
  const found = await digestWith(world, async (id) => {
    if (id !== 1) return;
    await world.startStore(4, { clusterId: '', isJoining: true });
    const addr = world.address(4);
    await world.admin().addPeer({ region: 3, store: 4, addr, replaces: 2, wait: 30_000 });
  });
  expect(problemsOf(found)).toEqual([]);
  expect(found.families).toEqual(families);
  const stores = found.replicas.filter(({ region }) => region === 3).map(({ storeId }) => storeId);
  expect(stores.sort()).toEqual([1, 3, 4]);
});

it('still names a member that stops answering', async () => {
  const { world } = await started();
  const found = await digestWith(world, (id) => {
    if (id === 3) world.kill(2);
    return undefined;
  });
  expect(problemsOf(found)).toMatchObject([{ region: 3, storeId: 2, problem: 'does not answer' }]);
});
