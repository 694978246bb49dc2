/** Decides whether a cluster keeps all its data, and stays available, if one store loses everything. Pure. */

import { compareStarts, FIRST_KEY } from '../../../base/key-range.js';
import { ruleOf } from '../../../cluster/rpc/messages/alarms.js';
import type { Member } from '../../../cluster/rpc/messages/status.js';
import { type ClusterStatus, observedRegions, type ObservedReplica } from './cluster-status.js';

/**
 * Returns why the cluster needs the store, or '' if it does not. The store itself is stopped and cannot say which
 * regions it has, so every key must belong to a region with a leader. A leader has all committed entries of its region.
 */
export function needOf(cluster: ClusterStatus, storeId: number): string {
  const regions = observedRegions(cluster.nodes);
  const leaders = regions.flatMap(({ regionId }) => cluster.leader(regionId) ?? []);
  if (!coverAllKeys(leaders)) {
    const leaderless = regions.find(
      ({ regionId, best }) => best.status.rangeVersion > 0 && cluster.leader(regionId) === undefined,
    );
    return leaderless === undefined
      ? 'some keys are on none of the stores that answer'
      : `region ${leaderless.regionId} has no leader`;
  }
  const weak = leaders.find((leader) => !hasMajorityWithout(cluster, leader, storeId));
  if (weak === undefined) return '';
  return `region ${weak.status.regionId} has no healthy majority on the other stores`;
}

/** `leaders` are in key order. */
export function coverAllKeys(leaders: readonly ObservedReplica[]): boolean {
  let end: Uint8Array | undefined = FIRST_KEY;
  for (const { status } of leaders) {
    if (end === undefined || compareStarts(status.start, end) !== 0) return false;
    end = status.end;
  }
  return end === undefined;
}

function hasMajorityWithout(
  cluster: ClusterStatus,
  { status: { regionId, members, term } }: ObservedReplica,
  without: number,
): boolean {
  if (!members.some(({ storeId }) => storeId === without)) return true;
  const isHealthy = ({ storeId, peerId }: Member): boolean => {
    const own = cluster.replica(regionId, storeId)?.status;
    const alarms = cluster.store(storeId)?.status.alarms ?? [];
    const hasAlarm = alarms.some((one) => one.regionId === regionId && ruleOf(one.kind).severity === 'failure');
    return own?.peerId === peerId && own.term === term && own.problem === '' && !hasAlarm;
  };
  const voters = members.filter(({ role }) => role === 'voter');
  return 2 * voters.filter(isHealthy).length > voters.length;
}
