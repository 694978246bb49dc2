/**
 * What the schedulers have decided so far, and the cluster as it will be then: the next decision counts with it. What is under way
 * already is part of it from the beginning. A plan is small, and made anew all the time.
 */
import { isCopy, type Operator, type Refusal } from './operator.js';
import {
  type Picture,
  type PicturedRegion,
  type PicturedStore,
  type ScheduleOptions,
  weightOf,
} from './snapshot.js';

/** Replicas that come to a store, or are sent by it, at a time. */
export const COPIES_MAX = 2;
/** Leaderships that a store gives or takes at a time. */
export const LEADS_MAX = 4;
/** Of each kind of list: the rest comes with a later plan. */
const LISTED_MAX = 100;

export interface PlannedStore extends PicturedStore {
  /** As it will be. */
  bytes: number;
  replicas: number;
  leaders: number;
  /** Of the regions that it leads, rows a second. */
  load: number;
  /** Under way there. */
  copies: number;
  leads: number;
}

export interface PlannedRegion extends PicturedRegion {
  leader: number;
  voters: readonly number[];
  /** Something is under way, or was a moment ago. */
  isBusy: boolean;
}

export class Plan {
  readonly options: ScheduleOptions;
  readonly stores: ReadonlyMap<number, PlannedStore>;
  readonly regions: readonly PlannedRegion[];
  /** To begin now, in this order. */
  readonly operators: Operator[];
  /** When stores have less to do. */
  readonly later: Operator[];
  /** By reason. */
  readonly #refused: Map<string, Refusal>;

  /** `resting`: regions with which something was done a moment ago. */
  constructor(
    picture: Picture,
    options: ScheduleOptions,
    running: readonly Operator[],
    resting: ReadonlySet<number>,
  ) {
    this.options = options;
    this.stores = new Map(
      picture.stores.map((store) => [
        store.storeId,
        { ...store, bytes: 0, replicas: 0, leaders: 0, load: 0, copies: 0, leads: 0 },
      ]),
    );
    this.regions = picture.regions.map((region) => ({
      ...region,
      isBusy: resting.has(region.regionId),
    }));
    this.operators = [];
    this.later = [];
    this.#refused = new Map();
    for (const region of this.regions) this.#count(region, 1);
    const byId = new Map(this.regions.map((region) => [region.regionId, region]));
    for (const operator of running) {
      const region = byId.get(operator.regionId);
      const other = operator.kind === 'merge' ? byId.get(operator.to) : undefined;
      if (other !== undefined) other.isBusy = true;
      if (region === undefined) continue;
      if (operator.kind === 'merge') region.isBusy = true;
      else this.#take(region, operator);
    }
  }

  get refused(): readonly Refusal[] {
    return [...this.#refused.values()];
  }

  isDead({ silentMs }: PicturedStore): boolean {
    return silentMs > this.options.deadMs;
  }

  /** Do its members stay as they are, and does one of them lead, so that something can be done with it? */
  isFree({ isBusy, learners, leader, isStale }: PlannedRegion): boolean {
    return !isBusy && learners.length === 0 && leader !== 0 && !isStale;
  }

  /** True if the replica on this store answers its leader and has caught up. */
  isHealthy({ ready, lost }: PlannedRegion, storeId: number): boolean {
    return ready.includes(storeId) && !lost.includes(storeId);
  }

  /** True if the region may be moved or merged without need: all its replicas are healthy, and their stores report where they are. */
  isSteady(region: PlannedRegion): boolean {
    const isSound = (id: number): boolean =>
      this.isHealthy(region, id) && this.stores.get(id)?.isReporting === true;
    return this.isFree(region) && region.voters.every(isSound);
  }

  /** May something go there? */
  isOpen(store: PlannedStore | undefined): store is PlannedStore {
    return store !== undefined && !store.isDrained && store.isReporting;
  }

  /** Has the region this operator now? False: its stores have too much to do, or there is no room in the plan. */
  propose(region: PlannedRegion, what: Omit<Operator, 'regionId'>): boolean {
    const operator = { ...what, regionId: region.regionId };
    if (this.operators.length >= LISTED_MAX || !this.#hasRoomFor(region, operator)) {
      if (this.later.length < LISTED_MAX) this.later.push(operator);
      region.isBusy = true;
      return false;
    }
    this.operators.push(operator);
    this.#take(region, operator);
    return true;
  }

  /** Both are on the same stores. */
  merge(region: PlannedRegion, into: PlannedRegion, reason: string): void {
    if (this.operators.length >= LISTED_MAX) return;
    const { regionId } = region;
    this.operators.push({ kind: 'merge', regionId, from: 0, to: into.regionId, reason });
    region.isBusy = true;
    into.isBusy = true;
  }

  /** It should be done, and cannot be. */
  refuse({ regionId }: PicturedRegion, what: Pick<Operator, 'kind' | 'from' | 'reason'>): void {
    const { reason } = what;
    const known = this.#refused.get(reason);
    if (known === undefined && this.#refused.size >= LISTED_MAX) return;
    const first = known ?? { ...what, regionId, to: 0 };
    this.#refused.set(reason, { ...first, regions: (known?.regions ?? 0) + 1 });
  }

  #hasRoomFor({ leader }: PlannedRegion, operator: Operator): boolean {
    const isFree = (storeId: number): boolean => {
      const store = this.stores.get(storeId);
      if (store === undefined) return true;
      return isCopy(operator) ? store.copies < COPIES_MAX : store.leads < LEADS_MAX;
    };
    if (operator.kind === 'remove') return true;
    // The leader sends the copy.
    return isFree(operator.to) && isFree(isCopy(operator) ? leader : operator.from);
  }

  #take(region: PlannedRegion, operator: Operator): void {
    const { kind, from, to } = operator;
    const busy = isCopy(operator) ? [region.leader, to] : [from, to];
    for (const id of busy) {
      const store = this.stores.get(id);
      if (store === undefined || kind === 'remove') continue;
      if (isCopy(operator)) store.copies++;
      else store.leads++;
    }
    this.#count(region, -1);
    const heir = region.voters.find((id) => id !== from) ?? 0;
    if (kind === 'lead') region.leader = to;
    else {
      const others = region.voters.filter((id) => id !== from && id !== to);
      region.voters = to === 0 ? others : [...others, to];
      if (region.leader === from) region.leader = heir;
    }
    this.#count(region, 1);
    region.isBusy = true;
  }

  #count(region: PlannedRegion, sign: 1 | -1): void {
    for (const id of region.voters) {
      const store = this.stores.get(id);
      if (store === undefined) continue;
      store.bytes += sign * weightOf(region);
      store.replicas += sign;
    }
    const leader = this.stores.get(region.leader);
    if (leader === undefined) return;
    leader.leaders += sign;
    leader.load += sign * region.load;
  }
}
