/**
 * Which region has which keys, and who leads it: as the leaders say it, never as somebody plans it. There are gaps until all leaders have
 * spoken. Of two that speak of one region the one with the greater term counts.
 */
import { compareArrays } from '../base/bytes.js';
import type { RegionStatus } from '../rpc/messages/calls.js';
import { RegionMap } from '../rpc/region-map.js';

/** What is kept of a region when the control plane changes its leader. */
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

/** `status` undefined: nobody has reported since this leadership began. */
export interface KnownRoute {
  readonly route: Route;
  readonly status: RegionStatus | undefined;
  /** When; monotonic, 0 while nobody has. */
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

  /** In the order of their keys. */
  get all(): readonly KnownRoute[] {
    return this.#regions.all;
  }

  /** A leader says this. Others may know it better: then nothing changes. */
  hear(status: RegionStatus, heardMs = 0): void {
    const { term = 0, rangeVersion = 0 } = this.#regions.byId(status.regionId)?.route ?? {};
    const isOld = status.term === term && status.rangeVersion < rangeVersion;
    if (status.term >= term && !isOld) this.#regions.place({ route: status, status, heardMs });
  }
}

/** Has every key a region whose leader has reported? Then these are all regions. */
export function coverAll(routes: readonly KnownRoute[]): boolean {
  let end: Uint8Array | undefined = NO_KEY;
  for (const { route, status } of routes) {
    if (status === undefined || end === undefined) return false;
    if (compareArrays(startOf(route), end) !== 0) return false;
    end = route.end;
  }
  return routes.length > 0 && end === undefined;
}
