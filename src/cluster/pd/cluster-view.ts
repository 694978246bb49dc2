/**
 * Builds PD's view of the cluster from the reports of stores: the snapshot that the schedulers work on, and the list of
 * stores that operators see.
 */

import type { ActiveSteering } from '../rpc/messages/active-steering.js';
import type { ReportedStore, StoreState } from '../rpc/messages/pd.js';
import type { RegionStatus } from '../rpc/messages/status.js';
import { evictionLeftMs } from '../rpc/messages/steering.js';
import type { KnownStore, Registry, StoreFacts } from './registry.js';
import { isLedAt } from './routes.js';
import { type ClusterSnapshot, type RegionInfo, SILENT_MS } from './schedule/snapshot.js';

/** A store with one of these alarms gets no leaders. */
const UNFIT_ALARMS: readonly string[] = ['disk-full', 'disk-slow', 'disk-error', 'pd-unreachable'];

/** Returns what the store has reported, unless that is too old to act on. */
function recentFacts(registry: Registry, storeId: number, nowMs: number): StoreFacts | undefined {
  const facts = registry.known.get(storeId)?.facts;
  return facts !== undefined && nowMs - facts.reportedMs <= SILENT_MS ? facts : undefined;
}

/**
 * Builds the snapshot for the schedulers. It includes those of `routes` whose leader has reported during this PD term.
 * The totals of the stores count all regions.
 */
export function snapshotOf(
  registry: Registry,
  drained: ReadonlySet<number>,
  nowMs: number,
  routes = registry.routes,
  steering?: ActiveSteering,
): ClusterSnapshot {
  const stores = [...registry.known].map(([storeId, { heardMs, facts }]) => ({
    storeId,
    host: facts?.host ?? '',
    silentMs: nowMs - heardMs,
    isReporting: recentFacts(registry, storeId, nowMs) !== undefined,
    isDrained: drained.has(storeId),
    isUnfit: evictionLeftMs(steering, storeId) > 0 || facts?.alarms?.some(({ kind }) => UNFIT_ALARMS.includes(kind)),
    hasGuessedSizes: facts?.hasGuessedSizes,
    freeBytes: facts?.freeBytes,
    disk: facts?.disk,
    isFull: facts?.isFull,
    totals: registry.shares.of(storeId).scheduled,
  }));
  const regions = routes.flatMap((known): RegionInfo[] => {
    const { route, status, heardMs } = known;
    if (status === undefined) return [];
    const { regionId, members, leaderStore: leader } = route;
    const idsOf = (role: string): number[] =>
      members.filter((member) => member.role === role).map(({ storeId }) => storeId);
    const learners = idsOf('learner');
    const idleMs = learners.map((id) => nowMs - registry.snapshots.advancedMs(regionId, id));
    // A store that has reported again without this region has lost the leadership, and its successor has not reported.
    const leaderReportedMs = registry.known.get(leader)?.facts?.reportedMs ?? heardMs;
    return [
      {
        regionId,
        bytes: status.bytes,
        leader,
        isStale: nowMs - heardMs > SILENT_MS || leaderReportedMs > heardMs,
        voters: idsOf('voter'),
        ready: readyOf(status),
        lost: members.flatMap(({ peerId, storeId }) => {
          // An old report may predate the replica. A report that is newer than the leader's may follow a merge of the
          // region.
          const facts = recentFacts(registry, storeId, nowMs);
          if (facts === undefined || facts.peerIds.has(peerId)) return [];
          // PD may always look just after this store has reported. Its previous report is then the one before the
          // leader's.
          const before = facts.reportedMs < heardMs ? facts : facts.previous;
          const isLost =
            before !== undefined &&
            before.reportedMs < heardMs &&
            facts.reportedMs - before.reportedMs <= SILENT_MS &&
            !before.peerIds.has(peerId);
          return isLost ? [storeId] : [];
        }),
        learners,
        snapshotIdleMs: idleMs.some(Number.isFinite) ? Math.min(...idleMs) : undefined,
        settledMs: nowMs - known.membersSinceMs,
        unsplitMs: nowMs - known.rangeSinceMs,
        load: known.load,
      },
    ];
  });
  return { stores, regions };
}

/**
 * A follower may lag by this many entries and still be the target of a leader transfer. The region takes no writes
 * until it catches up.
 */
const READY_WITHIN = 1_000;

function readyOf({ members, progress, committed }: RegionStatus): readonly number[] {
  const ready = progress.filter(({ storeId, match, isActive }) => {
    const isVoter = members.some((one) => one.storeId === storeId && one.role === 'voter');
    return isVoter && isActive && match + READY_WITHIN >= committed;
  });
  return ready.map(({ storeId }) => storeId);
}

/**
 * Lists the stores in order of id. Replica counts and sizes come from the reports of region leaders.
 *
 * The schedulers give every store time to report after a start or a pause of PD, and the routes keep their last
 * leaders. This list counts a store as up, and a region as led, only if a recent report proves it.
 */
export function reportStores(
  registry: Registry,
  drained: ReadonlySet<number>,
  deadMs: number,
  nowMs: number,
): readonly ReportedStore[] {
  const leaders = new Map<number, number>();
  for (const known of registry.routes) {
    const { leaderStore } = known.route;
    if (isLedAt(known, nowMs)) leaders.set(leaderStore, (leaders.get(leaderStore) ?? 0) + 1);
  }
  const stateOf = (id: number, { heardMs, reportedMs }: KnownStore): StoreState => {
    if (drained.has(id)) return registry.shares.of(id).replicas === 0 ? 'drained' : 'draining';
    if (nowMs - heardMs > deadMs) return 'dead';
    return reportedMs === undefined || nowMs - reportedMs > SILENT_MS ? 'silent' : 'up';
  };
  return [...registry.known]
    .map(([storeId, known]) => ({
      storeId,
      address: known.address,
      host: known.facts?.host ?? '',
      state: stateOf(storeId, known),
      replicas: registry.shares.of(storeId).replicas,
      leaders: leaders.get(storeId) ?? 0,
      bytes: registry.shares.of(storeId).bytes,
      freeBytes: known.facts?.freeBytes ?? 0,
      diskBytes: known.facts?.disk?.bytes,
      silentMs: nowMs - (known.reportedMs ?? known.heardMs),
    }))
    .sort((a, b) => a.storeId - b.storeId);
}
