/** Implements the simulated operator's commands with the code of `nokv regions` and `nokv regions verify`. */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { ClusterAdmin } from '../../client/admin/cluster-admin.js';
import {
  ClusterStatus,
  observedRegions,
  type ObservedReplica,
} from '../../client/admin/cluster-status.js';
import { coverAllKeys } from '../../client/admin/survival.js';
import type { SimGroup, SimMember, SimOperator, SimSurvey } from '../program.js';
import { Violation } from '../violation.js';

/** The timeout of a membership change. After it, the operator inspects the cluster again. */
const CHANGE_MS = 10_000;

export function operate(env: Env, addresses: readonly string[]): SimOperator {
  const admin = new ClusterAdmin(addresses, { env });
  const members = async (region: number): Promise<readonly SimMember[]> => {
    const leader = await admin.leader(region);
    return (leader?.members ?? []).map(({ peerId, storeId, role }) => {
      return { peerId, storeId, isVoter: role === 'voter' };
    });
  };
  return {
    regions: async () => {
      const statuses = [...(await admin.statuses()).values()];
      const all = statuses.flatMap((status) => status?.regions ?? []);
      const ids = all.filter(({ rangeVersion }) => rangeVersion > 0).map((one) => one.regionId);
      return [...new Set(ids)].sort((a, b) => a - b);
    },
    members,
    add: async (region, store, addr, replaces) => {
      await admin.addPeer({ region, store, addr, replaces, wait: CHANGE_MS });
      await mustHaveCopy(addr, region, admin);
      return members(region);
    },
    remove: async (region, store) => {
      await admin.removePeer({ region, store, wait: CHANGE_MS });
      return members(region);
    },
    split: async (key) => {
      await admin.split(Buffer.from(key));
    },
    merge: async (region) => {
      await admin.merge(region);
    },
    lead: (region, storeId) => admin.transferLeader(region, storeId),
    survey: async () => surveyOf(new ClusterStatus(await admin.statuses())),
    compare: () => compareReplicas(admin),
  };
}

function surveyOf(cluster: ClusterStatus): SimSurvey | undefined {
  const regions = observedRegions(cluster.nodes);
  const leaders = regions.flatMap(({ regionId }) => cluster.leader(regionId) ?? []);
  if (!coverAllKeys(leaders)) return undefined;
  const groups = leaders.map((leader) => groupOf(cluster, leader));
  const peerIds = new Set(groups.flatMap(({ members }) => members.map(({ peerId }) => peerId)));
  const strays = regions
    .flatMap(({ replicas }) => replicas)
    .filter(({ status }) => status.rangeVersion > 0 && !peerIds.has(status.peerId))
    .map(
      ({ storeId, status }) => `store ${storeId} keeps an old replica of region ${status.regionId}`,
    );
  const stores = [...cluster.nodes.values()].filter((status) => status !== undefined).length;
  return { stores, groups, strays };
}

function groupOf(cluster: ClusterStatus, { status }: ObservedReplica): SimGroup {
  const { regionId, term, rangeVersion, memberVersion, progress } = status;
  const members = status.members.map(({ peerId, storeId, role }) => {
    const own = cluster.replica(regionId, storeId)?.status;
    const match = progress.find((one) => one.storeId === storeId)?.match ?? 0;
    const isRunning = own?.peerId === peerId && own.term === term && own.problem === '';
    const isHealthy = isRunning && match > 0 && own.lastIndex >= status.firstIndex - 1;
    return {
      peerId,
      storeId,
      isVoter: role === 'voter',
      isHealthy,
      match,
      lastIndex: own?.lastIndex ?? 0,
    };
  });
  const epoch = `${term} ${rangeVersion} ${memberVersion}`;
  return { regionId, epoch, lastIndex: status.lastIndex, members };
}

/** Checks that a newly added store holds the region's data, unless the store is down by now. @throws Violation */
async function mustHaveCopy(address: string, region: number, admin: ClusterAdmin): Promise<void> {
  const status = await admin.nodeStatus(address).catch(() => undefined);
  const isThere = status?.regions.some(
    ({ regionId, applied }) => regionId === region && applied > 0,
  );
  if (status === undefined || isThere === true) return;
  throw new Violation('copy-first', `store ${status.storeId} votes, and has no rows`);
}

/** Compares the replicas as `nokv regions verify` does. */
async function compareReplicas(admin: ClusterAdmin): Promise<string> {
  const { replicas } = await admin.digest();
  const unread = replicas.find(({ problem }) => problem !== '');
  if (unread !== undefined) throw new NokvError('NOKV_TIMEOUT', unread.problem);
  const other = replicas.find(({ difference }) => difference !== undefined);
  return other === undefined ? '' : `store ${other.storeId} differs: ${JSON.stringify(replicas)}`;
}

/** Describes the transaction locks that region leaders still hold. */
export async function findLocks(env: Env, addresses: readonly string[]): Promise<string> {
  const statuses = [...(await new ClusterAdmin(addresses, { env }).statuses()).values()];
  const held = statuses.flatMap((status) =>
    (status?.regions ?? [])
      .filter(({ role, oldestLock }) => role === 'leader' && oldestLock > 0)
      .map(({ regionId, oldestLock }) => `region ${regionId} has a lock of ${oldestLock}`),
  );
  return held.join(', ');
}
