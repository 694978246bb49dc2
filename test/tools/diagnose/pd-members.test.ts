import { expect, it } from 'vitest';
import { reportMembers } from '../../../src/tools/diagnose/pd-members.js';
import { FaultWorld, IDS } from '../../cluster/raftstore/fitness/fault-world.js';

it('names the leader and the health of each member, also while PD has no leader', async () => {
  const world = new FaultWorld(1, 3);
  await world.begin();
  const [leader = 0] = world.pdLeaders();
  const [second = 0, third = 0] = IDS.filter((id) => id !== leader);
  const summary = async (seed: string): Promise<unknown[]> => {
    const report = await world.settled(reportMembers(world.admin(), [seed]));
    return [report.leader, ...[leader, second, third].map((id) => report.members[id - 1]?.health)];
  };
  expect(await summary(world.address(1))).toEqual([leader, 'healthy', 'healthy', 'healthy']);

  world.members.get(second)?.regions.alarms.raise('certificate-expiring', 'soon');
  world.killPd(third);
  await world.pass(3000);
  expect(await summary(world.address(1))).toEqual([leader, 'healthy', 'degraded', 'down']);

  world.killPd(second);
  await world.pass(10_000);
  expect(await summary(world.pdAddresses().get(leader) as string)).toEqual([null, 'degraded', 'down', 'down']);
  await expect(summary(world.address(1))).rejects.toMatchObject({ name: 'NokvError' });
});
