/** Which regions a comparison covers. The stores are scripted, and every replica is empty. */

import { describe, expect, it } from 'vitest';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import { NO_REPLICA, type NodeStatus, type RegionStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { NO_ROWS } from '../../../../src/engine/digest/row-digest.js';
import type { AdminSession } from '../../../../src/library/client/admin/admin-session.js';
import { ClusterStatus } from '../../../../src/library/client/admin/cluster-status.js';
import { digestCluster } from '../../../../src/library/client/admin/digest-regions.js';

const keyOf = (text: string) => (text === '' ? undefined : new Uint8Array(Buffer.from(text)));
const membersOn = (storeId: number) => [{ storeId, peerId: storeId, role: 'voter' as const }];

/** The leader of a region on store 1. `range` is "start-end", and an empty bound is open. */
function led(regionId: number, range: string, rangeVersion: number): RegionStatus {
  const [start, end] = range.split('-').map(keyOf);
  const raft = { role: 'leader', leaderStore: 1, term: 1 } as const;
  return { ...NO_REPLICA, ...raft, regionId, start, end, rangeVersion, members: membersOn(1) };
}

/**
 * Returns the regions that a comparison reads. `layout` gives the replicas of store 1 after a number of snapshot reads.
 * Store 2 has the replicas `others`, and does not answer for the first `downMs`.
 */
async function comparedRegions(
  layout: (reads: number) => RegionStatus[],
  others: RegionStatus[] = [],
  downMs = 0,
): Promise<number[]> {
  let [nowMs, reads] = [0, 0];
  const clock = {
    nowMs: () => nowMs,
    monotonicMs: () => nowMs,
    sleep: (ms: number) => Promise.resolve(void (nowMs += ms)),
  };
  const stores = [1, 2].map((storeId) => ({ storeId, address: `${storeId}` }));
  const statusOf = (node: string) => {
    if (node === '2' && nowMs < downMs) return undefined;
    const regions = node === '1' ? layout(reads) : others;
    return { storeId: Number(node), stores, regions } as unknown as NodeStatus;
  };
  const resultOf = (node: string, { kind }: Call) => {
    if (kind === 'status') return { kind, status: statusOf(node) };
    if (kind === 'digest') return { kind, totals: NO_ROWS, next: undefined };
    reads++;
    return { kind, at: { version: 1, timeMs: nowMs } };
  };
  const session = {
    env: { clock },
    send: (node: string, call: Call) => Promise.resolve({ term: 1, result: resultOf(node, call) }),
    clusterStatus: () =>
      Promise.resolve(new ClusterStatus(new Map(stores.map(({ address }) => [address, statusOf(address)])))),
  };
  const { replicas } = await digestCluster(session as unknown as AdminSession, {});
  expect(replicas.filter(({ problem }) => problem !== '')).toEqual([]);
  return replicas.map(({ region }) => region);
}

describe('the regions of a comparison', () => {
  const halves = [led(1, '-m', 2), led(2, 'm-', 2)];
  const whole = [led(1, '-', 3)];

  it('are listed by id', async () => {
    expect(await comparedRegions(() => [led(5, '-m', 2), led(3, 'm-', 2)])).toEqual([3, 5]);
  });

  it.each(['waiting', 'removed'] as const)('exclude a region that has only a %s peer', async (role) => {
    expect(await comparedRegions(() => halves, [{ ...NO_REPLICA, regionId: 9, role }])).toEqual([1, 2]);
  });

  it('exclude a merged region of which a lagging store still has a replica', async () => {
    expect(await comparedRegions(() => whole, [{ ...led(2, 'm-', 2), role: 'follower' }])).toEqual([1]);
  });

  it('include both halves of a region that splits at its snapshot', async () => {
    expect(await comparedRegions((reads) => (reads === 0 ? [led(1, '-', 1)] : halves))).toEqual([1, 2]);
  });

  it.each([1, 2])('cover each key once if two regions merge at snapshot %i', async (merged) => {
    expect(await comparedRegions((reads) => (reads < merged ? halves : whole))).toEqual([1]);
    expect(await comparedRegions((reads) => (reads < merged ? halves : [led(2, '-', 3)]))).toEqual([2]);
  });

  it('include a region whose store starts to answer during the wait', async () => {
    const returning = { ...led(2, 'm-', 2), leaderStore: 2, members: membersOn(2) };
    expect(await comparedRegions(() => [led(1, '-m', 2)], [returning], 3000)).toEqual([1, 2]);
  });

  it('are awaited while the cluster bootstraps', async () => {
    let looks = 0;
    expect(await comparedRegions(() => (++looks < 5 ? [] : halves))).toEqual([1, 2]);
  });

  it.each([
    [[led(1, '-m', 2)], 'no store that answers has the keys from m'],
    [[led(2, 'm-', 2)], 'no store that answers has the first keys'],
    [[led(1, '-m', 2), { ...led(2, 'm-', 2), role: 'follower' as const }], 'no store leads region 2'],
  ])('must cover all keys, case %#', async (regions, reason) => {
    await expect(comparedRegions(() => regions)).rejects.toMatchObject({
      code: 'NOKV_TIMEOUT',
      message: `Cannot compare: ${reason}`,
    });
  });
});
