/**
 * The result of one scheduling round: the operators chosen so far, and the cluster as it will be once they finish. Each
 * decision sees the effect of the earlier ones and of the operators that are already running. PD builds a new plan in
 * every round.
 */

import { MIB } from '../../../base/limits.js';
import { needsSnapshot, type Operator, type Refusal } from './operator.js';
import {
  type ClusterSnapshot,
  type RegionInfo,
  type ScheduleOptions,
  type StoreInfo,
  type StoreTotals,
  weightOf,
} from './snapshot.js';

/**
 * A store with two or more snapshots gets no further one while they add up to this size. The store limits the rate
 * itself; the operators only have to keep it busy, and must not time out in its queue.
 */
const SNAPSHOT_BYTES_MAX = 256 * MIB;
/** The most operators that run in the cluster at a time. */
const RUNNING_MAX = 256;
/** The most operators of one round after which the balancers still look for more. */
const BALANCING_MAX = 24;
/** The bounds of `transfersMaxOf`. The upper one limits the elections that a store has to hold at once. */
export const FEW_TRANSFERS = 4;
const TRANSFERS_MAX = 64;
const REPLICAS_PER_TRANSFER = 32;
/** The limit for each list of a plan. Further operators are left to a later round. */
const LISTED_MAX = 100;

/** The totals are those that the store will have after the planned operators. */
export interface PlannedStore extends StoreInfo, StoreTotals {
  /** The snapshots and leader transfers that are running or planned on this store. */
  snapshots: number;
  snapshotBytes: number;
  transfers: number;
  /** The size of the snapshots that the store receives. */
  incomingBytes: number;
  /** How much the store should hold, compared with a store of median capacity, by its lowest and highest capacity. */
  scaleMin: number;
  scaleMax: number;
  /** The regions of the snapshot that had a voter on this store, or their leader, before any operator of the plan. */
  readonly held: PlannedRegion[];
  readonly led: PlannedRegion[];
}

export interface PlannedRegion extends RegionInfo {
  leader: number;
  voters: readonly number[];
  /** True if the region has a running or planned operator, or is in its cooldown after one. */
  isBusy: boolean;
}

/**
 * The most leader transfers that a store takes part in at a time. A transfer counts until a report shows its result,
 * and a store with more replicas reports less often, so the limit grows with the replicas.
 */
export function transfersMaxOf({ replicas }: PlannedStore): number {
  return Math.min(TRANSFERS_MAX, Math.max(FEW_TRANSFERS, Math.floor(replicas / REPLICAS_PER_TRANSFER)));
}

function plannedStore(store: StoreInfo): PlannedStore {
  const { bytes = 0, replicas = 0, leaders = 0, load = 0 } = store.totals ?? {};
  return {
    bytes,
    replicas,
    leaders,
    load,
    snapshots: 0,
    snapshotBytes: 0,
    transfers: 0,
    incomingBytes: 0,
    scaleMin: 1,
    scaleMax: 1,
    held: [],
    led: [],
    ...store,
  };
}

export class Plan {
  readonly options: ScheduleOptions;
  readonly stores: ReadonlyMap<number, PlannedStore>;
  readonly regions: readonly PlannedRegion[];
  /** The operators to start now, in order. */
  readonly operators: Operator[] = [];
  /** Operators that must wait, because their stores are at a limit. */
  readonly later: Operator[] = [];
  /** The needed but impossible operators, by reason. */
  readonly #refused = new Map<string, Refusal>();
  readonly #runningCount: number;
  /** The part of each limit that further operators may use. */
  #share = 1;

  /** `coolingDown` holds the ids of the regions that are in their cooldown after an operator. */
  constructor(
    snapshot: ClusterSnapshot,
    options: ScheduleOptions,
    running: readonly Operator[],
    coolingDown: ReadonlySet<number>,
  ) {
    this.options = options;
    this.stores = new Map(snapshot.stores.map((store) => [store.storeId, plannedStore(store)]));
    this.regions = snapshot.regions.map((region) => ({
      isBusy: coolingDown.has(region.regionId),
      ...region,
    }));
    this.#runningCount = running.length;
    const hasTotals = snapshot.stores.some(({ totals }) => totals !== undefined);
    for (const region of this.regions) {
      if (!hasTotals) this.#count(region, 1);
      for (const id of region.voters) this.stores.get(id)?.held.push(region);
      this.stores.get(region.leader)?.led.push(region);
    }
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

  /**
   * Leaves half of each limit to the repairs of later rounds. The schedulers that only improve the cluster run after
   * this call.
   */
  reserveForRepairs(): void {
    this.#share = 1 / 2;
  }

  /** True while the balancers may add operators. */
  get mayBalance(): boolean {
    return this.operators.length < BALANCING_MAX && !this.#isFull;
  }

  get #isFull(): boolean {
    const { length } = this.operators;
    return length >= LISTED_MAX || this.#runningCount + length >= this.#share * RUNNING_MAX;
  }

  /** True if the store may send or receive another snapshot. */
  takesSnapshot({ snapshots, snapshotBytes }: PlannedStore): boolean {
    if (snapshots >= this.#share * this.options.snapshotsMax) return false;
    return snapshots < 2 || snapshotBytes < this.#share * SNAPSHOT_BYTES_MAX;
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

  /**
   * True if the region may be moved or merged without need: all its replicas are healthy, and their stores report where
   * they are. The replica on the store `leaving` is exempt.
   */
  isSteady(region: PlannedRegion, leaving = 0): boolean {
    const isSound = (id: number): boolean => this.isHealthy(region, id) && this.stores.get(id)?.isReporting === true;
    return this.isFree(region) && region.voters.every((id) => id === leaving || isSound(id));
  }

  /** True if the store may receive replicas. */
  isOpen(store: PlannedStore | undefined): store is PlannedStore {
    return store !== undefined && !store.isDrained && store.isReporting && !this.isDead(store);
  }

  /** True if the store may receive leaders. */
  mayLead(store: PlannedStore | undefined): store is PlannedStore {
    return this.isOpen(store) && store.isUnfit !== true;
  }

  /**
   * Adds an operator to the plan. Returns false, and defers the operator, if its stores are at a limit or the plan is
   * full.
   */
  propose(region: PlannedRegion, what: Omit<Operator, 'regionId'>): boolean {
    const operator = { ...what, regionId: region.regionId };
    if (this.#isFull || !this.#hasRoomFor(region, operator)) {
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
    if (this.#isFull) return;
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
      return needsSnapshot(operator) ? this.takesSnapshot(store) : store.transfers < transfersMaxOf(store);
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
      if (needsSnapshot(operator)) {
        store.snapshots++;
        store.snapshotBytes += region.bytes;
        if (id === to) store.incomingBytes += region.bytes;
      } else {
        store.transfers++;
      }
    }
    this.#count(region, -1);
    const successor = region.voters.find((id) => id !== from) ?? 0;
    if (kind === 'lead') {
      region.leader = to;
    } else {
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
