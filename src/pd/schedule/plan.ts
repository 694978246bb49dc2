/**
 * The result of one scheduling round: the operators chosen so far, and the cluster as it will be once they finish. Each decision
 * sees the effect of the earlier ones and of the operators that are already running. PD builds a new plan in every round.
 */
import { needsSnapshot, type Operator, type Refusal } from './operator.js';
import {
  type ClusterSnapshot,
  type RegionInfo,
  type StoreInfo,
  type ScheduleOptions,
  weightOf,
} from './snapshot.js';

/** The most snapshots that one store sends or receives at a time. */
export const SNAPSHOTS_MAX = 2;
/** The most leader transfers that one store takes part in at a time. */
export const TRANSFERS_MAX = 4;
/** The limit for each list of a plan. Further operators are left to a later round. */
const LISTED_MAX = 100;

export interface PlannedStore extends StoreInfo {
  /** The size, replica count and leader count that the store will have after the planned operators. */
  bytes: number;
  replicas: number;
  leaders: number;
  /** The load of the regions that the store will lead, in rows per second. */
  load: number;
  /** The snapshots and leader transfers that are running or planned on this store. */
  snapshots: number;
  transfers: number;
}

export interface PlannedRegion extends RegionInfo {
  leader: number;
  voters: readonly number[];
  /** True if the region has a running or planned operator, or is in its cooldown after one. */
  isBusy: boolean;
}

export class Plan {
  readonly options: ScheduleOptions;
  readonly stores: ReadonlyMap<number, PlannedStore>;
  readonly regions: readonly PlannedRegion[];
  /** The operators to start now, in order. */
  readonly operators: Operator[];
  /** Operators that must wait, because their stores are at a limit. */
  readonly later: Operator[];
  /** The needed but impossible operators, by reason. */
  readonly #refused: Map<string, Refusal>;

  /** `coolingDown` holds the ids of the regions that are in their cooldown after an operator. */
  constructor(
    snapshot: ClusterSnapshot,
    options: ScheduleOptions,
    running: readonly Operator[],
    coolingDown: ReadonlySet<number>,
  ) {
    this.options = options;
    this.stores = new Map(
      snapshot.stores.map((store) => [
        store.storeId,
        { ...store, bytes: 0, replicas: 0, leaders: 0, load: 0, snapshots: 0, transfers: 0 },
      ]),
    );
    this.regions = snapshot.regions.map((region) => ({
      ...region,
      isBusy: coolingDown.has(region.regionId),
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
      else this.#apply(region, operator);
    }
  }

  get refused(): readonly Refusal[] {
    return [...this.#refused.values()];
  }

  isDead({ silentMs }: StoreInfo): boolean {
    return silentMs > this.options.deadMs;
  }

  /** True if the region can take an operator: it has a leader that reports, no learner, and no other operator. */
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

  /** True if the store may receive replicas and leaders. */
  isOpen(store: PlannedStore | undefined): store is PlannedStore {
    return store !== undefined && !store.isDrained && store.isReporting;
  }

  /** Adds an operator to the plan. Returns false, and defers the operator, if its stores are at a limit or the plan is full. */
  propose(region: PlannedRegion, what: Omit<Operator, 'regionId'>): boolean {
    const operator = { ...what, regionId: region.regionId };
    if (this.operators.length >= LISTED_MAX || !this.#hasRoomFor(region, operator)) {
      if (this.later.length < LISTED_MAX) this.later.push(operator);
      region.isBusy = true;
      return false;
    }
    this.operators.push(operator);
    this.#apply(region, operator);
    return true;
  }

  /** Plans a merge. Both regions must have their replicas on the same stores. */
  merge(region: PlannedRegion, into: PlannedRegion, reason: string): void {
    if (this.operators.length >= LISTED_MAX) return;
    const { regionId } = region;
    this.operators.push({ kind: 'merge', regionId, from: 0, to: into.regionId, reason });
    region.isBusy = true;
    into.isBusy = true;
  }

  /** Records that an operator is needed but impossible. */
  refuse({ regionId }: RegionInfo, what: Pick<Operator, 'kind' | 'from' | 'reason'>): void {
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
      return needsSnapshot(operator)
        ? store.snapshots < SNAPSHOTS_MAX
        : store.transfers < TRANSFERS_MAX;
    };
    if (operator.kind === 'remove') return true;
    // The region's leader sends the snapshot, so the limit applies to its store.
    return isFree(operator.to) && isFree(needsSnapshot(operator) ? leader : operator.from);
  }

  #apply(region: PlannedRegion, operator: Operator): void {
    const { kind, from, to } = operator;
    const busy = needsSnapshot(operator) ? [region.leader, to] : [from, to];
    for (const id of busy) {
      const store = this.stores.get(id);
      if (store === undefined || kind === 'remove') continue;
      if (needsSnapshot(operator)) store.snapshots++;
      else store.transfers++;
    }
    this.#count(region, -1);
    const successor = region.voters.find((id) => id !== from) ?? 0;
    if (kind === 'lead') region.leader = to;
    else {
      const others = region.voters.filter((id) => id !== from && id !== to);
      region.voters = to === 0 ? others : [...others, to];
      if (region.leader === from) region.leader = successor;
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
