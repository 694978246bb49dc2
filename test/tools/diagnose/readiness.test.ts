import { describe, expect, it } from 'vitest';
import { WAITS_TO_BE_ADDED } from '../../../src/cluster/raftstore/region/bootstrap-agreement.js';
import type { NodeStatus, RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { PD_REGION, pdStoreId } from '../../../src/cluster/rpc/pd-region.js';
import { healthProblem } from '../../../src/tools/diagnose/readiness.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';

const ALL = ['', ''] as const;
const LOW = ['', 'm'] as const;
const HIGH = ['m', ''] as const;
const THREE = [1, 2, 3];

const leader = leaderStatus(1, ALL, THREE);
const follower = regionStatus(1, ALL, THREE);
const lonely = regionStatus(1, ALL, THREE, { leaderStore: 0 });
const unheard = leaderStatus(1, ALL, THREE, [1]);
const late = regionStatus(1, ALL, [], {
  role: 'waiting',
  leaderStore: 0,
  problem: WAITS_TO_BE_ADDED,
});
const starting = regionStatus(1, ALL, [], { leaderStore: 0, problem: 'waits for others' });

type Nodes = readonly (readonly RegionStatus[] | undefined)[];

describe('the health of a playground', () => {
  it.each([
    ['', [[leader], [follower], [follower]]],
    ['s2 does not answer', [[leader], undefined, [follower]]],
    ['there is no leader', [[lonely], [lonely], [lonely]]],
    ['there is no leader', [[unheard], [follower], [follower]]],
    ['there is no leader', [[late], [late]]],
    ['there is no leader', [[], []]],
    ['s3 does not hear the leader', [[leader], [follower], [lonely]]],
    ['s3: no disk', [[leader], [follower], [{ ...follower, problem: 'no disk' }]]],
    ['s1: waits for others', [[starting], [starting], [starting]]],
    // A region that was never initialized has no keys.
    ['', [[leader, { ...late, regionId: 2 }], [follower, { ...late, regionId: 2 }], [follower]]],
    // A replica that waits to be added is healthy.
    ['', [[leader], [follower], [follower], [late]]],
  ] as [string, Nodes][])('reports "%s"', (problem, nodes) => {
    expect(healthProblem(statusesOf(...nodes))).toBe(problem);
  });

  it.each([
    ['', 's1', [[leader], undefined, [lonely]]],
    ['', 's1', [[lonely], undefined, undefined]],
    ['there is no leader', 's1', [[lonely], [lonely], undefined]],
    ['s2 does not answer', 's2', [[leader], undefined, [follower]]],
    ['s2: waits for others', 's2', [[leader], [starting]]],
    ['', 's2', [[lonely], [late]]],
  ] as [string, string, Nodes][])('reports "%s" if only %s is checked', (problem, only, nodes) => {
    expect(healthProblem(statusesOf(...nodes), only)).toBe(problem);
  });

  it('checks every region, or only those of one node', () => {
    const statuses = statusesOf(
      [leaderStatus(4, LOW, [1, 2]), regionStatus(7, HIGH, [1, 2], { leaderStore: 0 })],
      [regionStatus(4, LOW, [1, 2]), regionStatus(7, HIGH, [1, 2], { leaderStore: 0 })],
      [],
    );
    expect(healthProblem(statuses)).toBe('region 7: there is no leader');
    expect(healthProblem(statuses, 's2')).toBe('region 7: there is no leader');
    expect(healthProblem(statuses, 's3')).toBe('');
  });

  it('needs PD', () => {
    const storeId = pdStoreId(1);
    const pd = (regions: readonly RegionStatus[]): NodeStatus => {
      return { clusterId: 'c', storeId, host: '', freeBytes: 0, stores: [], regions };
    };
    const statuses = statusesOf([leader], [follower], [follower]);
    const own = leaderStatus(PD_REGION, ALL, [storeId]);
    statuses.set('pd', pd([{ ...own, peerId: own.members[0]!.peerId }]));
    expect(healthProblem(statuses)).toBe('');
    statuses.set('new', { ...pd([]), storeId: pdStoreId(2) });
    expect(healthProblem(statuses)).toBe('control plane: new cannot vote yet');
    statuses.delete('new');
    statuses.set('pd', pd([regionStatus(PD_REGION, ALL, [storeId], { leaderStore: 0 })]));
    expect(healthProblem(statuses)).toBe('control plane: there is no leader');
    expect(healthProblem(statuses, 's1')).toBe('');
    statuses.set('pd', undefined);
    expect(healthProblem(statuses)).toBe('pd does not answer');
  });
});
