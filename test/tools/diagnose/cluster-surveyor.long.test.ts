import { expect, it } from 'vitest';
import type { ClusterFlags } from '../../../src/library/client/connect-to.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { SpreadingWorld } from '../../cluster/pd/spreading-world.js';

it('the doctor names each PD member that is down or hangs', async () => {
  const world = await new SpreadingWorld({ pdSize: 3 }).start();
  const place = { cluster: '10.0.0.1:20170' } as ClusterFlags;
  const surveyor = new ClusterSurveyor(place, world.clientEnv());
  const findings = async (): Promise<string[]> => {
    await world.pass(6000);
    const diagnosis = diagnoseCluster(await world.settled(surveyor.examine()), {});
    return diagnosis.findings.map(({ id, evidence }) => `${id}: ${evidence.join()}`);
  };
  const down = (id: number) => [`control-plane-member-down: member ${id} at 10.0.1.${id}:20170`];
  for (const member of [1, 2, 3]) {
    world.killPd(member);
    expect(await findings()).toEqual(down(member));
    await world.settled(world.startPd({ member }));
    expect(await findings()).toEqual([]);
  }
  world.freezePd(2, 60_000);
  expect(await findings()).toEqual(down(2));
});
