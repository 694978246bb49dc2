/**
 * PD's routing table: the key range, the members and the leader of each region. It holds only what region leaders have
 * reported, never what PD plans, so it has gaps until every leader has reported. If two leaders report the same region,
 * the one with the higher term wins.
 *
 * The table may hold 100,000 regions, and PD's thread also serves timestamps. So the table updates its totals with each
 * change, and copies a report into the objects that it already has: objects that live from one report to the next cause
 * long garbage collections.
 */

import { assert } from '../../base/assert.js';
import { compareStarts, overlaps } from '../../base/key-range.js';
import type { Member, RegionStatus } from '../rpc/messages/status.js';
import { RegionMap } from '../rpc/region-map.js';
import { SILENT_MS } from './schedule/snapshot.js';
import { StoreShares } from './store-shares.js';

/** The part of a region's report that PD persists, and that therefore survives a change of PD's leader. */
export type Route = Pick<
  RegionStatus,
  'regionId' | 'start' | 'end' | 'rangeVersion' | 'memberVersion' | 'term' | 'leaderStore' | 'members'
>;

/**
 * A route with its latest report. `status` is undefined if the region's leader has not reported during this PD term.
 * Later reports change this object, but never its range or its members. All times are monotonic milliseconds.
 */
export interface KnownRoute {
  readonly route: Route;
  readonly status: RegionStatus | undefined;
  /** When the report arrived; 0 if there was none. */
  readonly heardMs: number;
  /** When a leader first reported the current members, and the current range. */
  readonly membersSinceMs: number;
  readonly rangeSinceMs: number;
  /** The average load in rows per second. */
  readonly load: number;
  /** True if the leader cannot reach one of its followers. */
  readonly isMissingPeer: boolean;
}

/** True if a leader has reported the region recently. Otherwise its leader and its traffic are out of date. */
export const isLedAt = ({ status, heardMs }: KnownRoute, nowMs: number): boolean =>
  status !== undefined && nowMs - heardMs <= SILENT_MS;

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * The load of a region is averaged over this period, because traffic comes in bursts and a new region leader starts
 * without statistics.
 */
const AVERAGE_MS = 30_000;

const unreported = (route: Route): KnownRoute => ({
  route,
  status: undefined,
  heardMs: 0,
  membersSinceMs: 0,
  rangeSinceMs: 0,
  load: 0,
  isMissingPeer: false,
});

export class Routes {
  readonly shares = new StoreShares();
  /**
   * The ids of the regions whose route was added, changed or removed. The registry takes out those that it persists.
   */
  readonly changed = new Set<number>();
  /** Called before a report replaces the route of a known region. The listener must not keep `after`. */
  onChange: ((before: Route, after: Route) => void) | undefined = undefined;
  readonly #regions: RegionMap<Mutable<KnownRoute>>;
  #reported = 0;
  /** The number of region boundaries that touch a neighbour or an end of the key space. Two neighbours count as one. */
  #joints = 0;

  constructor(routes: readonly Route[] = []) {
    this.#regions = new RegionMap(
      ({ route }) => route,
      (known, sign) => {
        this.#count(known, sign);
      },
    );
    for (const route of routes) this.#regions.place(unreported(route));
    // A stored route that a newer one has displaced still has to be deleted.
    this.changed.clear();
    for (const { regionId } of routes) if (!this.byId(regionId)) this.changed.add(regionId);
  }

  /** All routes in key order. */
  get all(): readonly KnownRoute[] {
    return this.#regions.all;
  }

  /** True if the regions whose leaders have reported cover the whole key space. In that case no other region exists. */
  get isComplete(): boolean {
    const { length } = this.all;
    return this.#reported === length && this.#joints === length + 1;
  }

  byId(regionId: number): KnownRoute | undefined {
    return this.#regions.byId(regionId);
  }

  /** Applies the report of a region leader, unless a higher term or a newer epoch is already known. */
  applyReport(report: RegionStatus, heardMs = 0): void {
    const known = this.#regions.byId(report.regionId);
    const { term = 0, rangeVersion = 0 } = known?.route ?? {};
    if (report.term < term || (report.term === term && report.rangeVersion < rangeVersion)) return;
    if (known?.status !== undefined && isSameRoute(known.route, report)) {
      this.shares.count(known, -1);
      copyReport(known.status, report);
      recordReport(known, report, heardMs);
      this.shares.count(known, 1);
      return;
    }
    if (known !== undefined) this.onChange?.(known.route, report);
    const wasStored = known !== undefined && isSameRoute(known.route, report) && !this.changed.has(report.regionId);
    this.#regions.place(nextOf(known, report, heardMs));
    if (wasStored) this.changed.delete(report.regionId);
  }

  /** Asserts that the routes are sorted and disjoint, and that the totals match them. It visits every route. */
  checkInvariants(): void {
    const { all } = this;
    let joints = all.length > 0 && all.at(-1)?.route.end === undefined ? 1 : 0;
    for (const [i, { route }] of all.entries()) {
      const previous = all[i - 1]?.route;
      assert(this.byId(route.regionId) === all[i], 'routes: a region has one route');
      if (previous === undefined) {
        joints += route.start?.length ? 0 : 1;
      } else {
        const isAfter = compareStarts(previous.start, route.start) < 0 && !overlaps(previous, route);
        assert(isAfter, 'routes: the ranges are sorted and disjoint');
        joints += compareStarts(previous.end, route.start) === 0 ? 1 : 0;
      }
    }
    const reported = all.filter(({ status }) => status !== undefined).length;
    assert(reported === this.#reported, 'routes: the reported regions are counted');
    assert(joints === this.#joints, 'routes: the boundaries without a gap are counted');
    this.shares.checkInvariants(all);
  }

  #count(known: KnownRoute, sign: 1 | -1): void {
    const { regionId, start, end } = known.route;
    const isJoinedBelow = !start?.length || this.#regions.findBelow(start) !== undefined;
    const isJoinedAbove = end === undefined || this.#regions.find(end) !== undefined;
    this.#joints += sign * (Number(isJoinedBelow) + Number(isJoinedAbove));
    if (known.status !== undefined) this.#reported += sign;
    this.shares.count(known, sign);
    this.changed.add(regionId);
  }
}

/** The epoch version stands for the range, because it changes whenever the range does. */
function isSameRoute(a: Route, b: Route): boolean {
  const isSamePeer = ({ peerId, storeId, role }: Member, i: number): boolean => {
    const other = b.members[i] as Member;
    return peerId === other.peerId && storeId === other.storeId && role === other.role;
  };
  if (a.rangeVersion !== b.rangeVersion || a.memberVersion !== b.memberVersion) return false;
  if (a.term !== b.term || a.leaderStore !== b.leaderStore) return false;
  return a.members.length === b.members.length && a.members.every(isSamePeer);
}

/** Returns the entry for a route that is new or has changed. It takes over the history of the previous entry. */
function nextOf(known: KnownRoute | undefined, report: RegionStatus, heardMs: number): KnownRoute {
  // The keys are views of a much larger network buffer. The other objects are copied too: if those of the decoder
  // survive, V8 may allocate all later ones in the old generation.
  const status: RegionStatus = {
    ...report,
    start: report.start && new Uint8Array(report.start),
    end: report.end && new Uint8Array(report.end),
    members: report.members.map((one) => ({ ...one })),
    progress: report.progress.map((one) => ({ ...one })),
    traffic: { ...report.traffic },
  };
  const before = known?.status === undefined ? undefined : known;
  const next: Mutable<KnownRoute> = {
    route: status,
    status,
    heardMs: before?.heardMs ?? heardMs,
    membersSinceMs: before?.route.memberVersion === report.memberVersion ? before.membersSinceMs : heardMs,
    rangeSinceMs: before?.route.rangeVersion === report.rangeVersion ? before.rangeSinceMs : heardMs,
    load: before?.load ?? 0,
    isMissingPeer: false,
  };
  recordReport(next, report, heardMs);
  return next;
}

function recordReport(known: Mutable<KnownRoute>, report: RegionStatus, heardMs: number): void {
  // The report of a new leader may have arrived before the last one of its predecessor.
  const share = Math.min(1, Math.max(0, heardMs - known.heardMs) / AVERAGE_MS);
  known.load += share * (report.traffic.reads + report.traffic.writes - known.load);
  known.heardMs = heardMs;
  known.isMissingPeer = report.progress.some(({ isActive }) => !isActive);
}

/** Copies a report of the same route into `own`, without keeping any object of the report. */
function copyReport(own: Mutable<RegionStatus>, report: RegionStatus): void {
  const { start, end, members, progress, traffic } = own;
  Object.assign(own, report);
  own.start = start;
  own.end = end;
  own.members = members;
  own.traffic = Object.assign(traffic, report.traffic);
  if (progress.length === report.progress.length) {
    progress.forEach((one, i) => Object.assign(one, report.progress[i]));
    own.progress = progress;
  } else {
    own.progress = report.progress.map((one) => ({ ...one }));
  }
}
