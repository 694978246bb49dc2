/**
 * What `nokv doctor --cluster` finds beyond the statuses: probes, alarms and gaps. The cluster runs on simulated
 * machines.
 */

import { describe, expect, it } from 'vitest';
import type { ClusterView } from '../../../src/cluster/pd/dashboard/view-types.js';
import { OVERLOADED } from '../../../src/cluster/raftstore/responses.js';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import { prometheusText } from '../../../src/env/metrics/prometheus.js';
import type { ClusterFlags } from '../../../src/library/client/connect-to.js';
import { healthOf, warningsOf } from '../../../src/server/store/node-endpoint.js';
import { nodeStats } from '../../../src/server/store/node-monitor.js';
import type { ClusterNode } from '../../../src/server/store/node.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import type { Finding } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { diagnoseProcess } from '../../../src/tools/diagnose/checks/process-checks.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';

async function started(): Promise<SimulatedCluster> {
  const world = await startCluster({ cuts: ['m'] });
  await world.pass(2_500);
  return world;
}

async function examine(world: SimulatedCluster): Promise<readonly Finding[]> {
  const place = { cluster: world.addresses.join(',') } as ClusterFlags;
  const survey = await world.settled(new ClusterSurveyor(place, world.clientEnv()).examine());
  return diagnoseCluster(survey, { cluster: 'a:1' }).findings;
}

const idsOf = (findings: readonly Pick<Finding, 'id'>[]): string[] => findings.map(({ id }) => id);
const leaderOf = (world: SimulatedCluster, regionId: number): ClusterNode =>
  [...world.nodes.values()].find(({ regions }) => regions.peers.get(regionId)?.isLeader) as ClusterNode;

describe('the probes of the doctor', () => {
  it('commit one Raft entry in each region, and write no row', async () => {
    const world = await started();
    const state = () => [1, 2].map((id) => leaderOf(world, id).regions.peers.get(id)?.region);
    // The first read of an idle region proposes an entry too, which brings the region's version up to date.
    await examine(world);
    const before = state();
    expect(await examine(world)).toEqual([]);
    expect(state().map((region) => region?.applied)).toEqual(before.map((region) => (region?.applied ?? 0) + 1));
    expect(state().map((region) => region?.maxVersion)).toEqual(before.map((region) => region?.maxVersion));
  });

  it.each([
    ['get', 'read'],
    ['write', 'written'],
  ])('find a leader that looks healthy but refuses every %s', async (kind, step) => {
    const world = await started();
    const { store } = leaderOf(world, 2);
    const handle = store.handle.bind(store);
    store.handle = (request, isGone) =>
      request.regionId === 2 && request.call.kind === kind
        ? Promise.resolve({ ...OVERLOADED, clockMs: 0, leaderStore: 0, term: 0 })
        : handle(request, isGone);
    expect(await examine(world)).toMatchObject([
      {
        id: 'probe-failed',
        evidence: [expect.stringContaining(`region 2 cannot be ${step} at store ${store.options.storeId}`)],
        commands: ['nokv regions explain 2 --cluster a:1'],
      },
    ]);
  });

  it('do not write while PD is down, and say so', async () => {
    const world = await started();
    world.kill('pd');
    const findings = await examine(world);
    expect(idsOf(findings)).toContain('control-plane-down');
    expect(findings.at(-1)).toMatchObject({
      id: 'not-checked',
      evidence: [expect.stringContaining('writes to 2 of')],
    });
    expect(leaderOf(world, 1).regions.peers.get(1)?.region.refused.from).toBe(0);
  });

  it('find keys without a region although every store answers', async () => {
    const world = await started();
    for (const { regions } of world.nodes.values()) {
      for (const peer of regions.peers.values()) if (peer.regionId === 2) regions.stopPeer(peer);
    }
    expect((await examine(world)).find(({ id }) => id === 'keys-unserved')?.evidence).toEqual([
      'from m to the last key',
    ]);
  });
});

describe('an alarm', () => {
  it('reaches doctor, /health, the metrics and the cluster page, with the command that helps', async () => {
    const world = await started();
    const node = world.nodes.get(2) as ClusterNode;
    node.regions.alarms.raise('replica-mismatch', 'rows differ', 2);
    world.pd?.regions.alarms.raise('duplicate-store', 'at 10.9.9.9');
    await world.pass(1_500);
    expect(await examine(world)).toMatchObject([
      {
        id: 'replica-mismatch',
        severity: 'error',
        evidence: [expect.stringMatching(/^store 2 .* \(region 2\): rows differ/)],
        commands: ['nokv regions verify --cluster a:1'],
      },
      {
        id: 'duplicate-store',
        severity: 'warning',
        evidence: [expect.stringMatching(/^PD member 1 .*10\.9\.9\.9/)],
      },
    ]);
    expect(healthOf(node)).toMatch(/^replica-mismatch: store 2 .*rows differ.*nokv regions verify/);
    expect([healthOf(world.pd as ClusterNode), warningsOf(world.pd as ClusterNode).length]).toEqual(['', 1]);
    const stats = nodeStats(node);
    expect(prometheusText(stats)).toContain('nokv_alarm{kind="replica-mismatch"} 1\n');
    expect(prometheusText(stats)).toContain('nokv_alarm{kind="disk-full"} 0\n');
    const process = diagnoseProcess(
      {
        address: 'a',
        stats: { ...stats },
        healthProblem: '',
        nowMs: 0,
      },
      alarmTexts,
    );
    expect(idsOf(process.findings)).toEqual(['replica-mismatch']);
    const view = JSON.parse((await world.pd?.service.leadership?.view('cluster')) ?? '') as ClusterView;
    expect(view.alarms).toMatchObject([
      { kind: 'replica-mismatch', help: expect.stringContaining('nokv regions verify') as string },
    ]);
  });
});
