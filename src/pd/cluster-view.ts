/**
 * Builds PD's view of the cluster from the reports of stores: the snapshot that the schedulers work on, and the list of stores
 * that operators see.
 */
import type { ReportedStore, StoreState } from '../rpc/messages/pd.js';
import type { RegionStatus } from '../rpc/messages/status.js';
import type { KnownStore, Registry, StoreFacts } from './registry.js';
import type { KnownRoute, Route } from './routes.js';
import { type ClusterSnapshot, type RegionInfo, SILENT_MS } from './schedule/snapshot.js';

/**
 * The load of a region is averaged over this period, because traffic comes in bursts and a new region leader starts without
 * statistics.
 */
const AVERAGE_MS = 30_000;

interface SeenRegion {
  readonly memberVersion: number;
  /** When PD first saw this set of members. All times here are monotonic milliseconds. */
  readonly sinceMs: number;
  readonly rangeVersion: number;
  readonly unsplitMs: number;
  /** The average load in rows per second, last updated at `loadMs`. */
  readonly load: number;
  readonly loadMs: number;
}

const NEVER: SeenRegion = {
  memberVersion: -1,
  sinceMs: 0,
  rangeVersion: -1,
  unsplitMs: 0,
  load: 0,
  loadMs: 0,
};

/** Remembers for each region how long its members and its range have been unchanged, and its average load. */
export class RegionHistory {
  #seen: ReadonlyMap<number, SeenRegion>;

  constructor() {
    this.#seen = new Map();
  }

  /** Updates the history from the current routes, and drops regions that no longer exist. `nowMs` is monotonic. */
  update(routes: readonly KnownRoute[], nowMs: number): void {
    this.#seen = new Map(
      routes.map(({ route, status }) => {
        const known = this.#seen.get(route.regionId) ?? NEVER;
        return [route.regionId, seenNow(known, route, status, nowMs)];
      }),
    );
  }

  of(regionId: number, nowMs: number): Pick<RegionInfo, 'settledMs' | 'unsplitMs' | 'load'> {
    const { sinceMs = nowMs, unsplitMs = nowMs, load = 0 } = this.#seen.get(regionId) ?? {};
    return { settledMs: nowMs - sinceMs, unsplitMs: nowMs - unsplitMs, load };
  }
}

function seenNow(
  known: SeenRegion,
  { memberVersion, rangeVersion }: Route,
  status: RegionStatus | undefined,
  nowMs: number,
): SeenRegion {
  const { reads = 0, writes = 0 } = status?.traffic ?? {};
  const share = known === NEVER ? 0 : Math.min(1, (nowMs - known.loadMs) / AVERAGE_MS);
  return {
    memberVersion,
    sinceMs: known.memberVersion === memberVersion ? known.sinceMs : nowMs,
    rangeVersion,
    unsplitMs: known.rangeVersion === rangeVersion ? known.unsplitMs : nowMs,
    load: known.load + share * (reads + writes - known.load),
    loadMs: nowMs,
  };
}

/** Returns what the store has reported, unless that is too old to act on. */
function recentFacts(registry: Registry, storeId: number, nowMs: number): StoreFacts | undefined {
  const facts = registry.known.get(storeId)?.facts;
  return facts !== undefined && nowMs - facts.reportedMs <= SILENT_MS ? facts : undefined;
}

/** Builds the snapshot for the schedulers. It includes only regions whose leader has reported during this PD term. */
export function snapshotOf(
  registry: Registry,
  drained: ReadonlySet<number>,
  past: RegionHistory,
  nowMs: number,
): ClusterSnapshot {
  const stores = [...registry.known].map(([storeId, { heardMs, facts }]) => ({
    storeId,
    host: facts?.host ?? '',
    silentMs: nowMs - heardMs,
    isReporting: recentFacts(registry, storeId, nowMs) !== undefined,
    isDrained: drained.has(storeId),
    replacesLost: facts?.replacesLost,
    freeBytes: facts?.freeBytes === 0 ? undefined : facts?.freeBytes,
  }));
  const regions = registry.routes.flatMap(({ route, status, heardMs }): RegionInfo[] => {
    if (status === undefined) return [];
    const { regionId, members, leaderStore: leader } = route;
    const idsOf = (role: string): number[] =>
      members.flatMap((member) => (member.role === role ? [member.storeId] : []));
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
          // An old report may predate the replica. A report that is newer than the leader's may follow a merge of the region.
          const facts = recentFacts(registry, storeId, nowMs);
          if (facts === undefined || facts.peerIds.has(peerId)) return [];
          // PD may always look just after this store has reported. Its previous report is then the one before the leader's.
          const before = facts.reportedMs < heardMs ? facts : facts.previous;
          const isLost =
            before !== undefined &&
            before.reportedMs < heardMs &&
            facts.reportedMs - before.reportedMs <= SILENT_MS &&
            !before.peerIds.has(peerId);
          return isLost ? [storeId] : [];
        }),
        learners: idsOf('learner'),
        ...past.of(regionId, nowMs),
      },
    ];
  });
  return { stores, regions };
}

/**
 * A follower may lag by this many entries and still be the target of a leader transfer. The region takes no writes until it
 * catches up.
 */
const READY_WITHIN = 1_000;

function readyOf({ members, progress, committed }: RegionStatus): readonly number[] {
  return progress.flatMap(({ storeId, match, isActive }) => {
    const isVoter = members.some((one) => one.storeId === storeId && one.role === 'voter');
    return isVoter && isActive && match + READY_WITHIN >= committed ? [storeId] : [];
  });
}

/** Lists the stores in order of id. Replica counts and sizes come from the reports of region leaders. */
export function reportStores(
  registry: Registry,
  drained: ReadonlySet<number>,
  deadMs: number,
  nowMs: number,
): readonly ReportedStore[] {
  const shares = new Map(
    [...registry.known.keys()].map((id) => [id, { replicas: 0, leaders: 0, bytes: 0 }]),
  );
  for (const { route, status } of registry.routes) {
    for (const { storeId } of route.members) {
      const share = shares.get(storeId);
      if (share === undefined) continue;
      share.replicas++;
      share.bytes += status?.bytes ?? 0;
      if (storeId === route.leaderStore) share.leaders++;
    }
  }
  const stateOf = (id: number, { heardMs }: KnownStore): StoreState => {
    const silentMs = nowMs - heardMs;
    if (drained.has(id)) return shares.get(id)?.replicas === 0 ? 'drained' : 'draining';
    if (silentMs > deadMs) return 'dead';
    return silentMs > SILENT_MS ? 'silent' : 'up';
  };
  return [...registry.known]
    .map(([storeId, known]) => ({
      storeId,
      address: known.address,
      host: known.facts?.host ?? '',
      state: stateOf(storeId, known),
      ...(shares.get(storeId) ?? { replicas: 0, leaders: 0, bytes: 0 }),
      freeBytes: known.facts?.freeBytes ?? 0,
      silentMs: nowMs - known.heardMs,
    }))
    .sort((a, b) => a.storeId - b.storeId);
}
