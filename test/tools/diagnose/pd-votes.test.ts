/**
 * Every check from which an operator concludes that it may stop the next member of PD fails while a member cannot vote.
 */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TimeoutError } from '../../../src/base/errors.js';
import { surveyProblem } from '../../../src/cli/reports/survey-problem.js';
import { ChangeGuard } from '../../../src/cluster/raftstore/admin/change-guard.js';
import { LostReplicas } from '../../../src/cluster/raftstore/repair/lost-replicas.js';
import { PD_REGION } from '../../../src/cluster/rpc/pd-region.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import type { ClusterFlags } from '../../../src/library/client/connect-to.js';
import { joinPd, probesOf } from '../../../src/server/pd/serve-pd.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { replaceMethod, wrapMethod } from '../../support/patch.js';
import { SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';

async function started(): Promise<SimulatedCluster> {
  const world = await startCluster({ stores: [1], pdSize: 3 });
  await world.pass(2_500);
  return world;
}

const surveyorOf = (world: SimulatedCluster): ClusterSurveyor =>
  new ClusterSurveyor({ cluster: world.address(1) } as ClusterFlags, world.clientEnv());

/** Returns the evidence of the doctor's warnings and errors, and the answer of `nokv cluster health`. */
async function verdictsOf(world: SimulatedCluster): Promise<[string[], string]> {
  const surveyor = surveyorOf(world);
  const { findings } = diagnoseCluster(await world.settled(surveyor.examine()), {});
  return [
    findings.filter(({ severity }) => severity !== 'note').flatMap(({ evidence }) => evidence),
    await world.settled(surveyor.untilHealthy(0, surveyProblem)),
  ];
}

/** Restarts a follower with an empty disk, and returns its number. */
async function wipeFollower(world: SimulatedCluster): Promise<number> {
  const member = world.pd?.service.leadership === undefined ? 1 : 2;
  world.killPd(member);
  world.pdMachine(member).replaceDisk();
  await world.settled(world.startPd({ member, isJoining: true }));
  await world.pass(1_000);
  return member;
}

/** Keeps every learner from being promoted, until the returned function is called. */
function holdPromotions(): () => void {
  const undo = wrapMethod(ChangeGuard.prototype, 'propose', function (propose, peer, planned) {
    return planned.joins === 0 ? propose.call(this, peer, planned) : Promise.resolve('lagging');
  });
  onTestFinished(undo);
  return undo;
}

const withoutVote = (member: number): [string[], string] => [
  [`member ${member} at 10.0.1.${member}:20170 cannot vote yet`],
  'control plane short of voters',
];

describe('a replaced member of PD', () => {
  it('fails every check while it is a learner', async () => {
    const world = await started();
    const promote = holdPromotions();
    const member = await wipeFollower(world);
    const node = world.members.get(member)!;
    await world.until(() => node.regions.peers.get(PD_REGION)?.region.state === 'live');
    await world.pass(1_000);
    const { health, readiness } = probesOf(node);
    expect(await verdictsOf(world)).toEqual(withoutVote(member));
    expect([health(), readiness()]).toEqual(Array(2).fill('this member cannot vote yet'));
    // The survey of `nokv top` asks no member, and has only the word of the leader.
    expect(surveyProblem(await world.settled(surveyorOf(world).survey()))).toBe(withoutVote(member)[1]);
    promote();
    await world.pass(1_000);
    expect(await verdictsOf(world)).toEqual([[], '']);
    expect([health(), readiness()]).toEqual(['', '']);
  });

  it('fails every check while the leader still counts its lost replica as a voter', async () => {
    onTestFinished(replaceMethod(LostReplicas.prototype, 'round', () => undefined));
    const world = await started();
    const member = await wipeFollower(world);
    expect(await verdictsOf(world)).toEqual(withoutVote(member));
    expect(probesOf(world.members.get(member)!).readiness()).toBe('this member cannot vote yet');
  });
});

it('a member that waits for the first start of the others is ready', async () => {
  const world = new SimulatedCluster({ stores: [], pdSize: 3 });
  await world.settled(world.startPd({ isFirstStart: true }));
  expect(probesOf(world.pd!).readiness()).toBe('');
});

it('a PD of two members is not healthy', async () => {
  const world = await startCluster({ stores: [1] });
  const addresses = world.pdAddresses([1, 2]);
  const env = await world.settled(world.startPd({ member: 2, isJoining: true, addresses }));
  await world.settled(joinPd(world.members.get(2)!, 2, addresses, { env }));
  await world.pass(2_500);
  expect(await verdictsOf(world)).toEqual([['PD has two members, and needs both'], 'control plane short of voters']);
});

it('a PD that lists its stores, but then fails to list its members, is not healthy', async () => {
  const world = await started();
  const error = new TimeoutError('Cannot list the members');
  const spy = vi.spyOn(ClusterAdmin.prototype, 'pdMembers').mockRejectedValue(error);
  onTestFinished(() => spy.mockRestore());
  expect((await verdictsOf(world))[1]).toBe('control plane down');
});
