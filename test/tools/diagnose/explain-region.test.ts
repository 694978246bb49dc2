import { describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { WAITS_TO_BE_ADDED } from '../../../src/cluster/raftstore/region/bootstrap-agreement.js';
import type { ReportedOperator } from '../../../src/cluster/rpc/messages/pd.js';
import type { NodeStatus, RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { explainRegion } from '../../../src/tools/diagnose/explain-region.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';

const NOW_MS = 1_800_000_000_000;
const KEYS = ['m', 't'] as const;
const ALL = [1, 2, 3];

const follower = (fields: Partial<RegionStatus> = {}): RegionStatus => regionStatus(3, KEYS, ALL, fields);
const leader = (fields: Partial<RegionStatus> = {}): RegionStatus => ({
  ...leaderStatus(3, KEYS, ALL),
  ...fields,
});

/** Formats each finding as `kind: text > command`. An undefined status stands for a node that does not respond. */
function findings(
  statuses: ReadonlyMap<string, NodeStatus | undefined>,
  regionId = 3,
  operators: readonly ReportedOperator[] = [],
): readonly string[] | undefined {
  const asked = { regionId, nowMs: NOW_MS, cluster: 's1', regionBytes: 96 * MIB, operators };
  return explainRegion(statuses, asked)?.findings.map(
    ({ kind, text, run }) => `${kind}: ${text}${run === '' ? '' : ` > ${run}`}`,
  );
}

const PLAN: ReportedOperator = {
  ...{ state: 'running', kind: 'move', regionId: 3, regions: 1, from: 1, to: 4 },
  ...{ reason: 'store 4 has less', problem: '', agoMs: 0, tookMs: 0 },
};

type Nodes = readonly (readonly RegionStatus[] | undefined)[];
const REPLACE = 'nokv regions replace-peer --region 3';
const WAITS = { role: 'waiting', members: [], applied: 0 } as const;

const CASES: readonly [string, Nodes, readonly (string | RegExp)[]][] = [
  ['nothing', [[leader()], [follower()], [follower()]], []],
  [
    'a follower that is away',
    [[leader()], [follower()], undefined],
    [/^trouble: Store 3 at s3 does not answer. The region continues with its other replicas[^>]*$/],
  ],
  [
    'the same where another store has room',
    [[leader()], [follower()], undefined, []],
    [/^trouble: Store 3 at s3 .* > nokv regions replace-peer --region 3 --store 3 --new-store 4 --cluster s1$/],
  ],
  [
    'no majority',
    [[follower()], undefined, undefined, []],
    [
      /^trouble: The region has no leader, because 2 of its 3 voters are unavailable and an election needs 2: store 2 at s2 does not answer, store 3 at s3 does not answer.* Restart the stopped stores/,
    ],
  ],
  [
    'an election',
    [[follower()], [follower()], undefined],
    [/^trouble: The region has no leader, but enough voters .* > nokv regions --region 3 --cluster s1$/],
  ],
  [
    'a leader without contact to any follower',
    [[{ ...leaderStatus(3, KEYS, ALL, [1]) }], undefined, undefined],
    [
      /^trouble: The leader on store 1 reaches only 1 of 3 replicas/,
      /^trouble: Store 2 at s2 does not answer/,
      /^trouble: Store 3 at s3 does not answer/,
    ],
  ],
  [
    'a lost disk',
    [[leader()], [follower({ ...WAITS, problem: 'lost' })], [follower()]],
    [
      /^trouble: Store 2 at s2 belongs to the region but has no replica.* > nokv regions remove-peer --region 3 --store 2 --cluster s1$/,
    ],
  ],
  [
    'a replica that has failed',
    [[leader()], [follower({ role: 'failed', problem: 'broken' })], [follower()]],
    ['trouble: Store 2 at s2 has a failed replica: broken.'],
  ],
  [
    'a learner',
    [[leader()], [follower({ role: 'learner', problem: 'snapshot failed: no room' })], [follower()]],
    [
      'note: Store 2 at s2 is receiving a Raft snapshot, and becomes a voter once it has caught up. The last attempt reported: snapshot failed: no room.',
    ],
  ],
  [
    'a replica that is behind',
    [[leader({ applied: 900 })], [follower({ applied: 890 })], [follower({ applied: 90 })]],
    ["note: Store 3 at s3 is 810 entries behind. It catches up from the leader's Raft log."],
  ],
  [
    'a replica that is behind the truncated log',
    [[leader({ applied: 900, firstIndex: 800 })], [follower({ applied: 890 })], [follower()]],
    [/^note: Store 3 at s3 is 891 entries behind. The leader has truncated the entries/],
  ],
  [
    'a merge',
    [[leader({ mergesInto: 4 })], [follower()], [follower()]],
    [/^note: The region is merging into region 4/],
  ],
  [
    'an old lock',
    [[leader({ oldestLock: timestampOf(NOW_MS - 300_000) })], [follower()], [follower()]],
    [/^note: A transaction that began 5 min ago still has locks here/],
  ],
  ['a recent lock', [[leader({ oldestLock: timestampOf(NOW_MS - 3000) })], [follower()], [follower()]], []],
  [
    'its size',
    [[leader({ bytes: 300 * MIB })], [follower()], [follower()]],
    [/^note: The region is larger than 96 MiB, .* splits automatically/],
  ],
  [
    'its size, and what blocks a split',
    [[leader({ bytes: 300 * MIB })], [follower()], undefined],
    [/^trouble: Store 3/, /^note: .* The region cannot split until all of its replicas answer/],
  ],
  [
    'history of a migration',
    [[leader({ keepsHistory: true })], [follower()], [follower()]],
    [/^note: The region keeps all versions .* > nokv regions drop-history --region 3 --cluster s1$/],
  ],
  [
    'a region that is not initialized',
    [[follower({ ...WAITS, problem: WAITS_TO_BE_ADDED })], [], []],
    [/^note: The region has no keys/],
  ],
  [
    'a first start',
    [[follower({ ...WAITS, problem: 'waiting for the other stores to bootstrap' })], undefined, undefined],
    [
      'trouble: The region is not initialized: waiting for the other stores to bootstrap. All of its stores must be running for the first start.',
    ],
  ],
];

describe('regions explain', () => {
  it.each(CASES)('finds %s', (_name, nodes, expected) => {
    const found = findings(statusesOf(...nodes)) ?? [];
    expect(found).toHaveLength(expected.length);
    expected.forEach((text, i) => {
      if (typeof text === 'string') expect(found[i]).toBe(text);
      else expect(found[i]).toMatch(text);
    });
  });

  it('advises more replicas, on different machines, if there is room', () => {
    const pair = [1, 2];
    const two = [leaderStatus(3, KEYS, pair)];
    const few = statusesOf(two, [regionStatus(3, KEYS, pair)], []);
    expect(findings(few)).toEqual([
      'note: The region has only two replicas, so the loss of one store makes it unavailable. Add a replica on another store. > ' +
        'nokv regions add-peer --region 3 --store 3 --cluster s1',
    ]);
    const statuses = statusesOf([leader()], [follower()], [follower()], []);
    const onOne = [...statuses].map(([name, status], i) => {
      const host = i < 2 ? 'rack-1' : `rack-${i}`;
      return [name, status && { ...status, host }] as const;
    });
    expect(findings(new Map(onOne))).toEqual([
      'note: Several replicas of the region are on host rack-1, so one failure can lose them together. > ' +
        `${REPLACE} --store 1 --new-store 4 --cluster s1`,
    ]);
  });

  it('reports what PD is doing with the region', () => {
    const operators: readonly ReportedOperator[] = [
      PLAN,
      { ...PLAN, state: 'refused', to: 0, reason: 'no store has room' },
      { ...PLAN, state: 'refused', from: 0, to: 0, reason: 'too large' },
      { ...PLAN, state: 'refused', kind: 'add', to: 0, reason: 'no store is left' },
      { ...PLAN, state: 'failed', kind: 'lead', problem: 'no answer' },
      { ...PLAN, state: 'done' },
      { ...PLAN, regionId: 4 },
    ];
    expect(findings(statusesOf([leader()], [follower()], [follower()]), 3, operators)).toEqual([
      'note: PD is running an operator to move a replica from store 1 to store 4: store 4 has less.',
      'note: PD needs to, but cannot, move a replica from store 1: no store has room.',
      'note: PD needs to, but cannot, move a replica: too large.',
      'note: PD needs to, but cannot, add a replica: no store is left.',
      'note: PD will retry a failed operator to transfer leadership to store 4: store 4 has less; no answer.',
    ]);
  });

  it('describes the region', () => {
    const operators: readonly ReportedOperator[] = [];
    const asked = { regionId: 3, nowMs: NOW_MS, cluster: 's1', regionBytes: 96 * MIB, operators };
    const traffic = { reads: 7, writes: 12, readBytes: 0, writtenBytes: 0 };
    const region = leader({
      bytes: 42 * MIB,
      traffic,
      start: Uint8Array.of(0, 60),
      end: undefined,
    });
    const { summary } = explainRegion(statusesOf([region], [], []), asked) ?? {};
    expect(summary).toBe(
      'from \\0< to the last one, on stores 1, 2, 3; led by store 1 at s1; 42 MiB; 12 rows written and 7 read a second',
    );
    expect(findings(statusesOf([region]), 4)).toBe(undefined);
  });
});
