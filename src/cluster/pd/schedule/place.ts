/**
 * Chooses the store for a new replica. It prefers a host that has no replica of the region yet, then a store that is
 * not running out of space, and then the store with the least data for its capacity.
 */

import { fillWith, hasRoom, HIGH_FILL } from './disk-space.js';
import type { PlannedRegion, PlannedStore, Plan } from './plan.js';
import { type StoreInfo, weightOf } from './snapshot.js';

export const hostOf = ({ host, storeId }: StoreInfo): string => host || `store ${storeId}`;

/** Returns the hosts of the region's voters, leaving out the voter on store `without`. */
export function hostsOf(plan: Plan, { voters }: PlannedRegion, without = 0): ReadonlySet<string> {
  const hosts = new Set<string>();
  for (const id of voters) {
    const store = id === without ? undefined : plan.stores.get(id);
    if (store !== undefined) hosts.add(hostOf(store));
  }
  return hosts;
}

/**
 * Returns the best store for a new replica, or undefined if none can take it. `leaving` is the store whose replica is
 * replaced, or 0.
 */
export function placeFor(plan: Plan, region: PlannedRegion, leaving: number): PlannedStore | undefined {
  const taken = hostsOf(plan, region, leaving);
  const sizeWith = ({ bytes, scaleMin }: PlannedStore): number => (bytes + weightOf(region)) / scaleMin;
  let best: PlannedStore | undefined;
  let bestRank = 0;
  for (const store of plan.stores.values()) {
    if (!plan.isOpen(store) || region.voters.includes(store.storeId)) continue;
    if (!hasRoom(plan, store, region)) continue;
    const isLow = fillWith(plan, store, region) > HIGH_FILL;
    // A store at its snapshot limit ranks lower, so that the region does not wait while another store is free.
    const rank = 4 * Number(taken.has(hostOf(store))) + 2 * Number(isLow) + Number(!plan.takesSnapshot(store));
    const order = best && (rank - bestRank || sizeWith(store) - sizeWith(best) || store.storeId - best.storeId);
    if (order !== undefined && order >= 0) continue;
    best = store;
    bestRank = rank;
  }
  return best;
}

/** True if the leader of the region may send another snapshot. */
export function mayCopy(plan: Plan, { leader }: PlannedRegion): boolean {
  const store = plan.stores.get(leader);
  return store === undefined || plan.takesSnapshot(store);
}

/**
 * Picks the largest allowed region to move off a store. A region that the store leads counts half, because moving a
 * follower does not disturb clients.
 */
export function largestRegion(
  regions: readonly PlannedRegion[],
  from: PlannedStore,
  isAllowed: (region: PlannedRegion) => boolean,
): PlannedRegion | undefined {
  let best: PlannedRegion | undefined;
  let bestValue = 0;
  for (const region of regions) {
    const value = weightOf(region) / (region.leader === from.storeId ? 2 : 1);
    if (value > bestValue && isAllowed(region)) [best, bestValue] = [region, value];
  }
  return best;
}

/** True if the region is on as many hosts after the move as before. */
export function keepsHosts(plan: Plan, region: PlannedRegion, from: number, to: StoreInfo): boolean {
  return new Set([...hostsOf(plan, region, from), hostOf(to)]).size >= hostsOf(plan, region).size;
}

/**
 * True if a move keeps the region's number of hosts, and does not make its quorum depend on one host. The second
 * condition matters only with more than three replicas: five that are spread 2-2-1 survive the loss of any host, but
 * not when they are spread 3-1-1.
 */
export function keepsFaultTolerance(plan: Plan, region: PlannedRegion, from: number, to: StoreInfo): boolean {
  if (!keepsHosts(plan, region, from, to)) return false;
  const before = region.voters.flatMap((id) => plan.stores.get(id) ?? []);
  const after = [...before.filter(({ storeId }) => storeId !== from), to];
  return dependsOnOneHost(before) || !dependsOnOneHost(after);
}

/** True if the loss of some host leaves these voters without a majority. */
function dependsOnOneHost(voters: readonly StoreInfo[]): boolean {
  return [...Map.groupBy(voters, hostOf).values()].some(({ length }) => 2 * length >= voters.length);
}

/**
 * Moves the replica of a dead or drained store to another store, or removes it if the region has enough others. A store
 * that PD takes for dead may only be cut off from PD. As long as its replica is healthy, the region must not lose a
 * replica or a host for it.
 */
export function takeFrom(plan: Plan, region: PlannedRegion, from: number, reason: string): void {
  const { replicas } = plan.options;
  const isHealthy = plan.isHealthy(region, from);
  const mayLose = !isHealthy || plan.stores.get(from)?.isDrained === true;
  const others = region.voters.filter((id) => id !== from);
  const counted = isHealthy ? others.filter((id) => plan.isHealthy(region, id)) : others;
  const place = placeFor(plan, region, from);
  const otherHosts = hostsOf(plan, region, from);
  const gainsHost = place !== undefined && otherHosts.size < replicas && !otherHosts.has(hostOf(place));
  if (mayLose && counted.length >= replicas && !gainsHost) {
    plan.propose(region, { kind: 'remove', from, to: 0, reason });
  } else if (place !== undefined && (mayLose || keepsHosts(plan, region, from, place))) {
    plan.propose(region, { kind: 'move', from, to: place.storeId, reason });
  } else {
    const why = `${reason}, and no other store can take its replicas`;
    plan.refuse(region, { kind: 'move', from, reason: why });
  }
}
