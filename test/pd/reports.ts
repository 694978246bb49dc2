/** Builds store reports for tests. */
import type { NodeStatus, RegionStatus } from '../../src/rpc/messages/status.js';
import { regionStatus } from '../client/admin/node-statuses.js';

/** Returns the status of a region as its leader on store 1 reports it. An empty key means no bound. */
export function regionOf(
  regionId: number,
  start: string,
  end: string,
  rangeVersion = 1,
): RegionStatus {
  const members = [{ peerId: 11, storeId: 1, role: 'voter' }] as const;
  const fields = { rangeVersion, members, peerId: 11, role: 'leader', term: 5 } as const;
  return regionStatus(regionId, [start, end], [1], fields);
}

export function statusOf(storeId: number, regions: readonly RegionStatus[]): NodeStatus {
  const stores = [{ storeId, address: `10.0.0.${storeId}:20170` }];
  return {
    clusterId: 'c-1',
    storeId,
    host: `host-${storeId}`,
    freeBytes: 0,
    stores,
    regions: regions.map((region) => ({ ...region, leaderStore: storeId })),
  };
}
