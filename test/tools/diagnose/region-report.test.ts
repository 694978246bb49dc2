import { describe, expect, it } from 'vitest';
import { reportRegions } from '../../../src/tools/diagnose/region-report.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';

const LOW = ['', 'm'] as const;
const HIGH = ['m', ''] as const;

describe('the report of the regions of a cluster', () => {
  it('lists them in key order, with their leaders', () => {
    const report = reportRegions(
      statusesOf(
        [leaderStatus(5, HIGH, [1, 2]), regionStatus(9, LOW, [2, 1])],
        [regionStatus(5, HIGH, [1, 2]), leaderStatus(9, LOW, [2, 1])],
      ),
    );
    expect(report.map(({ id, leader }) => [id, leader])).toEqual([
      [9, 's2'],
      [5, 's1'],
    ]);
    expect(report[0]?.replicas.map(({ node, role }) => [node, role])).toEqual([
      ['s1', 'follower'],
      ['s2', 'leader'],
    ]);
  });

  it('trusts the leader with the higher term, and names the replicas that lag', () => {
    const overruled = { ...leaderStatus(1, ['', ''], [1, 2, 3]), applied: 4, lastIndex: 4 };
    const leader = { ...leaderStatus(1, ['', ''], [2, 3]), term: 3, firstIndex: 7 };
    const waiting = regionStatus(1, ['', ''], [], {
      role: 'removed',
      applied: 0,
      problem: 'waits',
    });
    const [region] = reportRegions(statusesOf([overruled], [leader], [waiting]));
    expect(region).toMatchObject({ leader: 's2', members: [{ storeId: 2 }, { storeId: 3 }] });
    expect(region?.replicas).toMatchObject([
      { behind: 5, problem: 'behind the truncated Raft log: needs a snapshot' },
      { behind: 0, problem: '' },
      { behind: 9, problem: 'waits' },
    ]);
  });

  it('lists an unresponsive node in each region of which it has a replica', () => {
    const first = [leaderStatus(1, LOW, [1, 2]), leaderStatus(2, HIGH, [1, 3])];
    const report = reportRegions(statusesOf(first, undefined, undefined, undefined));
    const silent = report.map(({ replicas }) =>
      replicas.filter(({ role }) => role === 'silent').map((one) => [one.node, one.store_id]),
    );
    // A node without any replica is named once.
    expect(silent).toEqual([
      [
        ['s2', 2],
        ['s4', 4],
      ],
      [['s3', 3]],
    ]);
  });

  it('shows no leader for a region without one', () => {
    const [region] = reportRegions(statusesOf([regionStatus(1, ['', ''], [1, 2, 3])]));
    expect(region?.leader).toBe(undefined);
  });
});
