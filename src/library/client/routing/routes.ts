/**
 * The client's region cache: the key range, stores and leader of each region. It is built from the nodes' status
 * reports and responses, and may be stale. A node that receives a misrouted call refuses it, and the client then
 * updates the cache. The cache has only the regions that the client has needed. A lookup that fails records its key for
 * the next update.
 *
 * Higher epochs and terms replace lower ones. A cluster that was put back to an older copy has lower ones, so the cache
 * is discarded when a leader keeps contradicting it. If that leader was merely deposed, the client only has to fetch
 * its routes again.
 */

import { NokvError } from '../../../base/errors.js';
import { FIRST_KEY, isSameRange } from '../../../base/key-range.js';
import type { NodeStatus, RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { RegionMap, type RegionRange } from '../../../cluster/rpc/region-map.js';
import { WantedRoutes } from './wanted-routes.js';

export interface Route extends RegionRange {
  readonly memberVersion: number;
  /** The ids of the stores that hold a replica. */
  readonly stores: readonly number[];
}

/** The leader of a region: its store, which is 0 if unknown, and its term. */
export interface Leader {
  readonly store: number;
  readonly term: number;
}

const NO_LEADER: Leader = { store: 0, term: 0 };

/**
 * A leader that was deposed, or that lags behind a split or merge, usually agrees with the cache again within this
 * time.
 */
const CONTRADICTION_MS_MAX = 3_000;

/**
 * The error of a call that lacks a current route. Its code makes the caller refresh the routes and send the call again.
 */
export function noRoute(name: string): NokvError {
  return new NokvError('NOKV_EPOCH', `Cannot ${name}: no node reports a region that contains the key`);
}

export class Routes {
  readonly wanted: WantedRoutes;
  /** Grows whenever a split or merge replaces a cached route. */
  rangeChanges = 0;
  /** The routes about which the region's own stores have already been asked. */
  readonly #asked = new WeakSet<Route>();
  #regions = new RegionMap<Route>((route) => route);
  /** The leaders, by region id. */
  readonly #leaders = new Map<number, Leader>();
  /** The monotonic time since which the leader of a region has contradicted the cache, by region id. */
  readonly #contradictions = new Map<number, number>();

  constructor(wanted = new WantedRoutes()) {
    this.wanted = wanted;
  }

  /** The known routes in key order. */
  get list(): readonly Route[] {
    return this.#regions.all;
  }

  /** True if the cluster has several regions. A single region that covers all keys needs no timestamps from PD. */
  get isSplit(): boolean {
    return this.list.some(({ start, end }) => start !== undefined || end !== undefined);
  }

  /** `nowMs` is the monotonic time. A caller that combines the statuses of one moment omits it. */
  learn(status: NodeStatus, nowMs = 0): void {
    for (const region of status.regions) {
      // A replica that is not initialized yet does not know its range.
      if (region.rangeVersion === 0) continue;
      this.#learnRange(region);
      this.recordLeader(region.regionId, region.leaderStore, region.term);
      if (region.role !== 'leader' || this.#contradictedMs(region, nowMs) < CONTRADICTION_MS_MAX) continue;
      this.#regions = new RegionMap((route) => route);
      this.#leaders.clear();
      this.#contradictions.clear();
      return this.learn(status, nowMs);
    }
    // Region 0 stands for the only region until a route is known. No later response would correct its leader.
    if (this.list.length > 0) this.#leaders.delete(0);
  }

  /** Returns for how long the cache has refused what the leader of a region reports. */
  #contradictedMs(region: RegionStatus, nowMs: number): number {
    const { regionId, rangeVersion, memberVersion, term } = region;
    const known = this.byId(regionId);
    const isAccepted =
      known?.rangeVersion === rangeVersion &&
      known.memberVersion === memberVersion &&
      isSameRange(known, region) &&
      this.leaderOf(regionId).term <= term;
    if (isAccepted) this.#contradictions.delete(regionId);
    else if (!this.#contradictions.has(regionId)) this.#contradictions.set(regionId, nowMs);
    return nowMs - (this.#contradictions.get(regionId) ?? nowMs);
  }

  #learnRange({ regionId, rangeVersion, memberVersion, members, ...range }: RegionStatus): void {
    const known = this.byId(regionId);
    const isOlder =
      known !== undefined &&
      (known.rangeVersion > rangeVersion ||
        (known.rangeVersion === rangeVersion && (known.memberVersion >= memberVersion || !isSameRange(known, range))));
    if (isOlder) return;
    const [start, end] = [range.start?.slice(), range.end?.slice()];
    const stores = members.map(({ storeId }) => storeId);
    if ((this.#regions.find(start)?.rangeVersion ?? Infinity) < rangeVersion) this.rangeChanges++;
    // A lagging node may report a range from before a split or merge. `place` ignores it if a newer region overlaps it.
    this.#regions.place({ regionId, start, end, rangeVersion, memberVersion, stores });
  }

  /** Records a region's leader, unless a leader of a later term is known. */
  recordLeader(regionId: number, store: number, term: number): void {
    if (store === 0 || term < this.leaderOf(regionId).term) return;
    this.#leaders.set(regionId, { store, term });
  }

  leaderOf(regionId: number): Leader {
    return this.#leaders.get(regionId) ?? NO_LEADER;
  }

  /** Forgets that `store` leads the region, because it has denied that or does not respond. */
  forgetLeader(regionId: number, store: number): void {
    const lead = this.leaderOf(regionId);
    if (lead.store === store) this.#leaders.set(regionId, { store: 0, term: lead.term });
  }

  /**
   * Records that a region has refused a call because its range has changed. Its own stores are asked first, and then
   * all nodes.
   */
  doubtRange(regionId: number): void {
    const route = this.byId(regionId);
    if (route === undefined) return;
    this.wanted.addDoubted(route.start, this.#asked.has(route) ? undefined : route.stores);
    this.#asked.add(route);
  }

  /** Records that the leader of a region cannot be found. The region may have moved to any store. */
  doubtLeader(regionId: number): void {
    const route = this.byId(regionId);
    if (route !== undefined) this.wanted.addDoubted(route.start, undefined);
  }

  byId(regionId: number): Route | undefined {
    return this.#regions.byId(regionId);
  }

  /** Returns the route that contains the key. An undefined key stands for the start of the key space. */
  find(key: Uint8Array | undefined): Route | undefined {
    const route = this.#regions.find(key);
    if (route === undefined) this.wanted.addMissing(key ?? FIRST_KEY);
    return route;
  }

  /**
   * Returns the route that contains the last keys before `end`. An undefined `end` stands for the end of the key space.
   */
  findBelow(end: Uint8Array | undefined): Route | undefined {
    const route = this.#regions.findBelow(end);
    if (route === undefined) this.wanted.addMissing(end);
    return route;
  }
}
