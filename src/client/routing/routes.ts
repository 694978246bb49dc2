/**
 * The regions of a cluster as a client knows them: which range each has, on which stores it is, and who leads it. All of it comes from what
 * nodes say of themselves, and may be old: a node that is asked wrongly says so.
 */
import type { NodeStatus, RegionStatus } from '../../rpc/messages/calls.js';
import { RegionMap, type RegionRange } from '../../rpc/region-map.js';

export interface Route extends RegionRange {
  readonly memberVersion: number;
  /** Ids of the stores that have it. */
  readonly stores: readonly number[];
}

/** Who leads a region. */
export interface Lead {
  readonly store: number;
  readonly term: number;
}

const NOBODY: Lead = { store: 0, term: 0 };

export class Routes {
  readonly #regions: RegionMap<Route>;
  /** By region. */
  readonly #leads: Map<number, Lead>;

  constructor() {
    this.#regions = new RegionMap((route) => route);
    this.#leads = new Map();
  }

  /** In the order of their keys. */
  get list(): readonly Route[] {
    return this.#regions.all;
  }

  /** Are there several regions? One that covers all keys needs no clock beside its own. */
  get isSplit(): boolean {
    return this.list.some(({ start, end }) => start !== undefined || end !== undefined);
  }

  learn({ regions }: NodeStatus): void {
    for (const region of regions) {
      // One that has not started here says nothing of its range.
      if (region.rangeVersion === 0) continue;
      this.#learnRange(region);
      this.hear(region.regionId, region.leaderStore, region.term);
    }
  }

  #learnRange({ regionId, rangeVersion, memberVersion, members, ...range }: RegionStatus): void {
    const known = this.byId(regionId);
    const isOlder =
      known !== undefined &&
      (known.rangeVersion > rangeVersion ||
        (known.rangeVersion === rangeVersion && known.memberVersion >= memberVersion));
    if (isOlder) return;
    const [start, end] = [range.start?.slice(), range.end?.slice()];
    const stores = members.map(({ storeId }) => storeId);
    // A node that is behind still has what was split or merged since: that is not taken.
    this.#regions.place({ regionId, start, end, rangeVersion, memberVersion, stores });
  }

  hear(regionId: number, store: number, term: number): void {
    if (store === 0 || term < this.leadOf(regionId).term) return;
    this.#leads.set(regionId, { store, term });
  }

  leadOf(regionId: number): Lead {
    return this.#leads.get(regionId) ?? NOBODY;
  }

  /** Who was said to lead does not, or does not answer. */
  forgetLead(regionId: number, store: number): void {
    const lead = this.leadOf(regionId);
    if (lead.store === store) this.#leads.set(regionId, { store: 0, term: lead.term });
  }

  byId(regionId: number): Route | undefined {
    return this.#regions.byId(regionId);
  }

  /** The region that has a key; undefined: the first key of all. */
  find(key: Uint8Array | undefined): Route | undefined {
    return this.#regions.find(key);
  }

  /** The region that has the last keys below `end`; undefined: the last keys of all. */
  findBelow(end: Uint8Array | undefined): Route | undefined {
    return this.#regions.findBelow(end);
  }
}
