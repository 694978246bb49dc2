/** Builds store reports for tests. */

import type { Registry } from '../../../src/cluster/pd/registry.js';
import type { NodeStatus, RegionStatus, SnapshotStatus } from '../../../src/cluster/rpc/messages/status.js';
import { regionStatus } from '../../library/client/admin/node-statuses.js';

/** Returns the status of a region as its leader on store 1 reports it. An empty key means no bound. */
export function regionOf(regionId: number, start: string, end: string, rangeVersion = 1): RegionStatus {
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

/** Returns a snapshot of region 1 that store 1 is sending to store 2. */
export function snapshotStatus(fields: Partial<SnapshotStatus> = {}): SnapshotStatus {
  const bytes = { sentBytes: 0, totalBytes: 400 * 2 ** 20, bytesPerSecond: 10 * 2 ** 20 };
  return {
    regionId: 1,
    fromStore: 1,
    toStore: 2,
    phase: 'sending',
    ...bytes,
    problem: '',
    ...fields,
  };
}

/** Applies a whole report of a store at once. */
export function applyReport(registry: Registry, status: NodeStatus, reportedMs: number): void {
  registry.applyRegions(status, status.regions, reportedMs);
  const peerIds = status.regions.map(({ peerId }) => peerId);
  registry.applyStore(status, peerIds, reportedMs);
}
