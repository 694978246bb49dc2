/** Watchers see every write once and in order, whatever becomes of the nodes and the regions. */

import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { repetitions } from '../../../support/depth.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { END, Follower, rowsOf, writePairs, writeRows } from './watch-follower.js';

const KINDS = 6;

/** Splits, merges or moves the leader of a region, or restarts PD or a store. The last kind is a power loss. */
async function strike(world: SimulatedCluster, random: Prng, kind: number): Promise<void> {
  const env = world.clientEnv();
  const ids = [...world.nodes.values()].flatMap(({ store }) => [...store.peers].map(({ regionId }) => regionId));
  const region = ids[random.below(ids.length)] as number;
  const storeId = 1 + random.below(3);
  const ignore = (): undefined => undefined;
  switch (kind) {
    case 0:
      await world.settled(
        new ClusterAdmin(world.addresses, { env }).split(Buffer.from(`${'cikqu'[random.below(5)]}`)).catch(ignore),
      );
      return;
    case 1:
      // Region 1 can only be the target of a merge.
      await world.settled(
        new ClusterAdmin(world.addresses, { env }).merge(region === 1 ? Math.max(...ids) : region).catch(ignore),
      );
      return;
    case 2:
      await world.settled(new ClusterAdmin(world.addresses, { env }).transferLeader(region, storeId).catch(ignore));
      return;
    case 3:
      world.kill('pd');
      await world.pass(random.below(3_000));
      await world.restart('pd');
      return;
    default:
      world.kill(storeId, kind === KINDS - 1 ? random.u32() : undefined);
      await world.pass(random.below(3_000));
      await world.restart(storeId);
  }
}

it.each(Array.from({ length: repetitions(1, 2) }, (_, i) => i + 1))(
  'every write once and in order, seed %i',
  async (seed) => {
    const random = new Prng(seed);
    const world = await startCluster({ seed, cuts: random.chance(1, 3) ? [] : ['g', 'n', 't'] });
    const [db, other] = [await world.connect(), await world.connect()];
    const follower = new Follower(true);
    const following = follower.follow(db.watch());
    let isOver = false;
    const isDone = (): boolean => isOver;
    const nap = (): Promise<void> => world.nap(random.below(60));
    const writing = Promise.all([
      writeRows(other, new Prng(seed + 1), 'one', isDone, nap),
      writeRows(db, new Prng(seed + 2), 'two', isDone, nap),
      writePairs(other, isDone, nap),
    ]);
    for (let i = 0; i < 8; i++) {
      await world.pass(random.below(1_000));
      // Each kind strikes at least once, and the split comes first, so that there are regions to merge.
      await strike(world, random, i < KINDS ? i : random.below(KINDS));
    }
    isOver = true;
    const counts = await world.settled(writing);
    await world.settled(db.put(END, '0'));
    await world.settled(following);
    const rows = await world.settled(rowsOf(db));
    expect(follower.rows).toEqual(rows);
    expect(follower.count).toBeGreaterThan(counts[0] + counts[1]);
    // Resuming from any token must give the same rows.
    expect(follower.tokens.length).toBeGreaterThan(5);
    for (const { token, follower: resumed } of follower.tokens.slice(-20)) {
      await world.settled(resumed.follow(db.watch({ after: token })));
      expect(resumed.rows).toEqual(rows);
    }
    await world.settled(Promise.all([db.close(), other.close()]));
  },
);
