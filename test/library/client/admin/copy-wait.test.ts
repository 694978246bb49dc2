/** When the copy of a replica counts as stalled, in the phases that have no byte count. */

import { expect, it } from 'vitest';
import type { Clock } from '../../../../src/base/env.js';
import { MIB } from '../../../../src/base/limits.js';
import type { SnapshotStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { ClusterStatus } from '../../../../src/library/client/admin/cluster-status.js';
import { CopyWait } from '../../../../src/library/client/admin/copy-wait.js';
import { snapshotStatus } from '../../../cluster/pd/reports.js';
import { leaderStatus, regionStatus, statusesOf } from './node-statuses.js';

interface State {
  readonly snapshots?: readonly SnapshotStatus[];
  readonly match?: number;
  readonly isActive?: boolean;
  readonly problem?: string;
}

/** Store 1 leads a region of 400 MiB and a million entries, and store 2 has its learner. */
function statusesAt({ snapshots = [], match = 0, isActive = true, problem = '' }: State) {
  const leader = leaderStatus(1, ['', ''], [1]);
  const members = [...leader.members, { storeId: 2, peerId: 102, role: 'learner' } as const];
  const progress = [...leader.progress, { storeId: 2, match, isActive }];
  const statuses = statusesOf(
    [{ ...leader, members, progress, bytes: 400 * MIB, committed: 1e6 }],
    [regionStatus(1, ['', ''], [], { problem, term: 0 })],
  );
  return statuses.set('s1', { ...statuses.get('s1')!, snapshots });
}

/** Polls for at most 1,000 seconds. Returns the second at which the copy has stalled, with the reason. */
function stallOf(stateAt: (second: number) => State): string {
  let second = 0;
  const wait = new CopyWait({ monotonicMs: () => 1000 * second } as Clock, 1, 2);
  for (; second < 1000; second++) {
    const cluster = new ClusterStatus(statusesAt(stateAt(second)));
    wait.observe(cluster, cluster.leader(1));
    if (wait.isStalled) return `${second}: ${wait.reason}`;
  }
  return 'never';
}

const idle = (phase: SnapshotStatus['phase']): SnapshotStatus => snapshotStatus({ phase, bytesPerSecond: 0 });
const other = (fields: Partial<SnapshotStatus>): SnapshotStatus => snapshotStatus({ regionId: 2, ...fields });
const FULL = 'snapshot failed: the disk is full';

it.each<[string, (second: number) => State, RegExp]>([
  ['a slow export', () => ({ snapshots: [idle('preparing')] }), /^461: .*preparing tables/],
  [
    'a slow installation after an earlier failure',
    () => ({ snapshots: [idle('installing')], isActive: false, problem: FULL }),
    /^461: .*installing/,
  ],
  ['a busy sender', () => ({ snapshots: [other({ toStore: 3 }), idle('queued')] }), /never/],
  ['a busy receiver', () => ({ snapshots: [other({ fromStore: 3 }), idle('queued')] }), /never/],
  [
    'a queue beside an unrelated copy',
    () => ({ snapshots: [other({ fromStore: 3, toStore: 4 }), idle('queued')] }),
    /^461: .*waiting for its turn/,
  ],
  ['a long catch-up', (second) => ({ snapshots: [], match: 1 + second }), /never/],
  ['a catch-up that stops', () => ({ snapshots: [], match: 1 }), /^61: .*999,999 entries behind/],
  [
    'a copy that always starts over',
    (second) => ({ snapshots: [snapshotStatus({ sentBytes: second % 100 })] }),
    /^460: .*starts over/,
  ],
  ['a broken link', () => ({ snapshots: [], isActive: false }), /^61: .*does not answer the leader/],
  ['a full disk', () => ({ problem: FULL }), /^61: .*the disk is full/],
  ['a brief fault', (second) => ({ problem: second === 100 ? FULL : '' }), /^461: /],
])('%s', (_, stateAt, stall) => {
  expect(stallOf(stateAt)).toMatch(stall);
});
