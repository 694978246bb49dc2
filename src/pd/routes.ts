/**
 * PD's routing table: the key range, the members and the leader of each region. It holds only what region leaders have reported,
 * never what PD plans, so it has gaps until every leader has reported. If two leaders report the same region, the one with the
 * higher term wins.
 */
import { compareArrays } from '../base/bytes.js';
import type { RegionStatus } from '../rpc/messages/status.js';
import { RegionMap } from '../rpc/region-map.js';

/** The part of a region's report that PD persists, and that therefore survives a change of PD's leader. */
export type Route = Pick<
  RegionStatus,
  | 'regionId'
  | 'start'
  | 'end'
  | 'rangeVersion'
  | 'memberVersion'
  | 'term'
  | 'leaderStore'
  | 'members'
>;

/** A route with its latest report. `status` is undefined if the region's leader has not reported during this PD term. */
export interface KnownRoute {
  readonly route: Route;
  readonly status: RegionStatus | undefined;
  /** When the report arrived, in monotonic milliseconds; 0 if there was none. */
  readonly heardMs: number;
}

const NO_KEY = new Uint8Array(0);
const startOf = ({ start }: Route): Uint8Array => start ?? NO_KEY;

export class Routes {
  readonly #regions: RegionMap<KnownRoute>;

  constructor(routes: readonly Route[] = []) {
    this.#regions = new RegionMap(({ route }) => route);
    for (const route of routes) this.#regions.place({ route, status: undefined, heardMs: 0 });
  }

  /** All routes in key order. */
  get all(): readonly KnownRoute[] {
    return this.#regions.all;
  }

  /** Applies the report of a region leader, unless a higher term or a newer epoch is already known. */
  applyReport(status: RegionStatus, heardMs = 0): void {
    const { term = 0, rangeVersion = 0 } = this.#regions.byId(status.regionId)?.route ?? {};
    const isOld = status.term === term && status.rangeVersion < rangeVersion;
    if (status.term >= term && !isOld) this.#regions.place({ route: status, status, heardMs });
  }
}

/** True if the regions whose leaders have reported cover the whole key space. In that case no other region exists. */
export function coverAll(routes: readonly KnownRoute[]): boolean {
  let end: Uint8Array | undefined = NO_KEY;
  for (const { route, status } of routes) {
    if (status === undefined || end === undefined) return false;
    if (compareArrays(startOf(route), end) !== 0) return false;
    end = route.end;
  }
  return routes.length > 0 && end === undefined;
}
