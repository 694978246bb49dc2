/**
 * `nokv cluster health` waits for the replacement of a lost replica, but not for the changes that PD makes to a healthy
 * region.
 */

import { expect, it, onTestFinished } from 'vitest';
import { surveyProblem } from '../../../src/cli/reports/survey-problem.js';
import { ChangeGuard } from '../../../src/cluster/raftstore/admin/change-guard.js';
import type { ClusterFlags } from '../../../src/library/client/connect-to.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { wrapMethod } from '../../support/patch.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';

function healthOf(world: SimulatedCluster): Promise<string> {
  const flags = { cluster: world.address(1) } as ClusterFlags;
  const surveyor = new ClusterSurveyor(flags, world.clientEnv());
  return world.settled(surveyor.untilHealthy(0, surveyProblem));
}

/** Keeps every learner from being promoted, as a long Raft snapshot would. */
function holdPromotions(): void {
  onTestFinished(
    wrapMethod(ChangeGuard.prototype, 'propose', function (propose, peer, planned) {
      const { confState, stores } = peer.region;
      const isPromotion = confState.learners.some((id) => stores.get(id) === planned.joins);
      return isPromotion ? Promise.resolve('lagging') : propose.call(this, peer, planned);
    }),
  );
}

const untilLearnerOn = (world: SimulatedCluster, storeId: number): Promise<unknown> =>
  world.until(() => {
    const region = world.peer(storeId)?.region;
    return region?.state === 'live' && region.confState.learners.includes(region.peerId);
  });

it.each([[[1]], [[1, 2]]])('a cluster of the stores %j is healthy while it grows', async (stores) => {
  const world = await startCluster({ stores, pd: { schedule: {} } });
  holdPromotions();
  await world.join(3);
  await untilLearnerOn(world, 3);
  expect(await healthOf(world)).toBe('');
});

it.each([[[1]], [[1, 2]]])('a region on the stores %j is healthy while PD moves it', async (stores) => {
  const world = await startCluster({ stores, pd: { schedule: { replicas: stores.length } } });
  holdPromotions();
  await world.join(3);
  await world.pass(2_500);
  await world.settled(world.admin().stores({ kind: 'stores', step: 'drain', storeId: 1 }));
  await untilLearnerOn(world, 3);
  expect(await healthOf(world)).toBe('');
});

it('a region is degraded until the replacement of a lost replica can vote', async () => {
  const world = await startCluster({ stores: [1, 2, 3], pd: { schedule: {} } });
  holdPromotions();
  await world.pass(2_500);
  await world.loseDisk(3);
  await untilLearnerOn(world, 3);
  expect(await healthOf(world)).toBe('1 region degraded');
});
