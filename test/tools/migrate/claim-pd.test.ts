/** The claim of a migration on a simulated PD of three members. */

import { expect, it, onTestFinished } from 'vitest';
import { VERSIONS } from '../../../src/base/features.js';
import { PdService } from '../../../src/cluster/pd/pd-service.js';
import { newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { pdMemberOf } from '../../../src/cluster/rpc/pd-region.js';
import { checkClaim, claimPd } from '../../../src/tools/migrate/claim-pd.js';
import { wrapMethod } from '../../support/patch.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';

const startPd = (): Promise<SimulatedCluster> => startCluster({ stores: [], pdSize: 3 });

function claim(world: SimulatedCluster, identity: number): Promise<string> {
  const pd = { addresses: [...world.pdAddresses().values()] };
  const claimant = { clusterId: 'c-1', storeId: 1, record: newClusterRecord(identity) };
  return claimPd(world.clientEnv(), pd, claimant).then(() => 'granted', String);
}

it.each(['no fault', 'a lost response', 'a failover'])(
  'grants one of two claims with %s, and the same one again',
  async (fault) => {
    const world = await startPd();
    let isDue = fault !== 'no fault';
    onTestFinished(
      wrapMethod(PdService.prototype, 'handle', async function (original, request, ...rest) {
        const response = await original.call(this, request, ...rest);
        if (!isDue || response.result?.kind !== 'report') return response;
        isDue = false;
        if (fault === 'a failover') world.killPd(pdMemberOf(this.status().storeId));
        return new Promise<never>(() => undefined);
      }),
    );
    const race = (): Promise<string[]> => world.settled(Promise.all([claim(world, 11), claim(world, 22)]));
    const ends = await race();
    expect(isDue).toBe(false);
    expect([...ends].sort()).toEqual([expect.stringContaining('another migration has claimed it'), 'granted']);
    expect(await race()).toEqual(ends);
  },
);

it('a check claims nothing, and refuses a PD that is too old or taken', async () => {
  const world = await startPd();
  const check = (version: number): Promise<void> =>
    world.settled(
      checkClaim(world.clientEnv(), { addresses: [world.address('pd')] }, { ...newClusterRecord(11), version }),
    );
  await check(VERSIONS.cluster.newest);
  await expect(check(VERSIONS.cluster.newest + 1)).rejects.toThrow('too old');
  expect(await world.settled(claim(world, 22))).toBe('granted');
  await expect(check(VERSIONS.cluster.newest)).rejects.toThrow('another migration');
});
