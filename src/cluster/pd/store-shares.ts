/**
 * What each store holds according to PD's routing table. The table updates these totals with every change, so reading
 * them is free.
 */

import { assert } from '../../base/assert.js';
import type { RegionStatus } from '../rpc/messages/status.js';
import { type StoreTotals, weightOf } from './schedule/snapshot.js';

export interface StoreShare {
  /** These two numbers count all replicas, including learners and the regions whose leaders have not reported. */
  replicas: number;
  bytes: number;
  /** The totals for the schedulers, which count only the voters of regions whose leaders have reported. */
  readonly scheduled: StoreTotals;
}

interface CountedRoute {
  readonly route: Pick<RegionStatus, 'members' | 'leaderStore'>;
  readonly status: RegionStatus | undefined;
  readonly load: number;
}

export class StoreShares {
  readonly #byStore = new Map<number, StoreShare>();

  of(storeId: number): StoreShare {
    let share = this.#byStore.get(storeId);
    if (share === undefined) {
      const scheduled = { bytes: 0, replicas: 0, leaders: 0, load: 0 };
      share = { replicas: 0, bytes: 0, scheduled };
      this.#byStore.set(storeId, share);
    }
    return share;
  }

  /** The ids of the stores that hold replicas. */
  get storeIds(): number[] {
    return [...this.#byStore].flatMap(([storeId, { replicas }]) => (replicas > 0 ? [storeId] : []));
  }

  /**
   * Asserts that the numbers of replicas and leaders match these routes. Sums of loads have rounding errors, and are
   * not checked.
   */
  checkInvariants(routes: readonly CountedRoute[]): void {
    const counted = new StoreShares();
    for (const route of routes) counted.count(route, 1);
    for (const [storeId, { replicas, scheduled }] of this.#byStore) {
      const share = counted.of(storeId);
      const isSame = replicas === share.replicas && scheduled.leaders === share.scheduled.leaders;
      assert(isSame, 'store shares: the totals match the routes');
    }
  }

  /** Adds a region to the totals, or subtracts it. */
  count({ route, status, load }: CountedRoute, sign: 1 | -1): void {
    for (const { storeId, role } of route.members) {
      const share = this.of(storeId);
      share.replicas += sign;
      if (status === undefined) continue;
      share.bytes += sign * status.bytes;
      if (role !== 'voter') continue;
      share.scheduled.bytes += sign * weightOf(status);
      share.scheduled.replicas += sign;
    }
    if (status === undefined) return;
    const { scheduled } = this.of(route.leaderStore);
    scheduled.leaders += sign;
    scheduled.load += sign * load;
  }
}
