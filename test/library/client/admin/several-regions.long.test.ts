/** Operators and a cluster with several regions: three nodes of this process, over loopback. */

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RegionStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { suiteDirectory } from '../../../env/temp-directory.js';
import { LoopbackStores } from '../../../server/loopback-stores.js';
import { freePort } from '../../../support/ports.js';

const middle = new TextEncoder().encode('m');
const regions = [
  { regionId: 1, start: undefined, end: middle, storeIds: [1, 2, 3] },
  { regionId: 7, start: middle, end: undefined, storeIds: [1, 2] },
];
const stores = new LoopbackStores(suiteDirectory());

beforeAll(async () => {
  await stores.start({ regions });
});
afterAll(() => stores.close());

const admin = (): ClusterAdmin => new ClusterAdmin(stores.addresses);

/** Waits for the region's leader, and returns its view of the region. */
async function leaderOf(regionId: number): Promise<RegionStatus> {
  for (;;) {
    const found = await admin().leader(regionId);
    if (found !== undefined) return found;
  }
}

const storesOf = ({ members }: RegionStatus): number[] => members.map(({ storeId }) => storeId).sort((a, b) => a - b);

describe('a cluster with several regions', () => {
  it('moves the lead of the region that is meant', async () => {
    for (const [first, second] of [
      [1, 2],
      [2, 1],
      [3, 1],
    ] as const) {
      await leaderOf(1);
      await admin().transferLeader(1, first);
      await leaderOf(7);
      await admin().transferLeader(7, second);
      expect((await leaderOf(1)).leaderStore).toBe(first);
      expect((await leaderOf(7)).leaderStore).toBe(second);
    }
  });

  it('changes the members of the region that is meant', async () => {
    const change = { region: 7, store: 3, wait: 30_000 };
    const { voters } = await admin().addPeer(change);
    expect(voters).toEqual([1, 2, 3]);
    await admin().transferLeader(7, 1);
    await admin().removePeer({ ...change, store: 2 });
    expect(storesOf(await leaderOf(7))).toEqual([1, 3]);
    expect(storesOf(await leaderOf(1))).toEqual([1, 2, 3]);
    const exchange = { ...change, store: 2, replaces: 3 };
    await admin().addPeer(exchange);
    expect(storesOf(await leaderOf(7))).toEqual([1, 2]);
  });

  it('finds stores that only some of the others know', async () => {
    const port = await freePort();
    const address = `127.0.0.1:${port}`;
    await stores.add(4, port, { clusterId: '', isFirstStart: false, isJoining: true });
    const change = { region: 7, store: 4, addr: address, wait: 30_000 };
    await admin().addPeer(change);
    // The third one has no replica of that region.
    const statuses = await new ClusterAdmin(stores.addresses.slice(2)).statuses();
    expect(statuses.get(address)?.storeId).toBe(4);
    expect([...statuses.values()].map((status) => status?.storeId)).toEqual([1, 2, 3, 4]);
  });

  it('compares its replicas, whatever a store waits for', async () => {
    // Drawn for a split that was never taken.
    const call = { kind: 'join', clusterId: 'c' } as const;
    await admin().call('status', stores.addresses[0] ?? '', call, { regionId: 99 });
    const { replicas } = await admin().digest();
    expect(new Set(replicas.map(({ region }) => region))).toEqual(new Set([1, 7]));
    expect(replicas.map(({ problem }) => problem).join('')).toBe('');
  });

  it('says which region has no history to drop', async () => {
    await leaderOf(7);
    expect(await admin().dropHistory(7)).toBe(false);
  });
});
