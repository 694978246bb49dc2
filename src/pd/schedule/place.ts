/** Where a replica goes: to another machine than the others, if there is one; and there to the store with the least. */
import { MIB } from '../../base/limits.js';
import type { PlannedRegion, PlannedStore, Plan } from './plan.js';
import type { PicturedStore } from './snapshot.js';
import { COPIES_MAX } from './plan.js';

/** A store keeps so much of its disk free, beside twice the region. */
const RESERVE_BYTES = 256 * MIB;

export const hostOf = ({ host, storeId }: PicturedStore): string => host || `store ${storeId}`;

/** Those of all voters but one. */
export function hostsOf(plan: Plan, { voters }: PlannedRegion, without = 0): ReadonlySet<string> {
  const hosts = voters.flatMap((id) => {
    const store = id === without ? undefined : plan.stores.get(id);
    return store === undefined ? [] : [hostOf(store)];
  });
  return new Set(hosts);
}

export function hasRoom({ freeBytes }: PicturedStore, { bytes }: PlannedRegion): boolean {
  return freeBytes === undefined || freeBytes >= RESERVE_BYTES + 2 * bytes;
}

/** `leaving`: the store whose replica goes; 0: none. undefined: no store can take one. */
export function placeFor(
  plan: Plan,
  region: PlannedRegion,
  leaving: number,
): PlannedStore | undefined {
  const taken = hostsOf(plan, region, leaving);
  // One that has enough to do comes later: others need not wait for it.
  const order = (store: PlannedStore): readonly number[] => [
    Number(taken.has(hostOf(store))),
    Number(store.copies >= COPIES_MAX),
    store.bytes,
    store.storeId,
  ];
  let best: PlannedStore | undefined;
  for (const store of plan.stores.values()) {
    if (!plan.isOpen(store) || region.voters.includes(store.storeId)) continue;
    if (!hasRoom(store, region)) continue;
    if (best === undefined || isLess(order(store), order(best))) best = store;
  }
  return best;
}

/** The first numbers that differ decide. */
function isLess(a: readonly number[], b: readonly number[]): boolean {
  const i = a.findIndex((number, at) => number !== b[at]);
  return i >= 0 && (a[i] as number) < (b[i] as number);
}

/** True if the region is on as many hosts after the move as before. */
export function keepsHosts(
  plan: Plan,
  region: PlannedRegion,
  from: number,
  to: PicturedStore,
): boolean {
  return new Set([...hostsOf(plan, region, from), hostOf(to)]).size >= hostsOf(plan, region).size;
}

/**
 * Moves the replica of a dead or drained store to another store, or removes it if the region has enough others. A store that PD takes for
 * dead may only be cut off from PD. As long as its replica is healthy, the region must not lose a replica or a host for it.
 */
export function takeFrom(plan: Plan, region: PlannedRegion, from: number, reason: string): void {
  const { replicas } = plan.options;
  const isHealthy = plan.isHealthy(region, from);
  const mayLose = !isHealthy || plan.stores.get(from)?.isDrained === true;
  const others = region.voters.filter((id) => id !== from);
  const counted = isHealthy ? others.filter((id) => plan.isHealthy(region, id)) : others;
  const place = placeFor(plan, region, from);
  const otherHosts = hostsOf(plan, region, from);
  const gainsHost =
    place !== undefined && otherHosts.size < replicas && !otherHosts.has(hostOf(place));
  if (mayLose && counted.length >= replicas && !gainsHost) {
    plan.propose(region, { kind: 'remove', from, to: 0, reason });
  } else if (place !== undefined && (mayLose || keepsHosts(plan, region, from, place))) {
    plan.propose(region, { kind: 'move', from, to: place.storeId, reason });
  } else {
    const why = `${reason}, and no other store can take its replicas`;
    plan.refuse(region, { kind: 'move', from, reason: why });
  }
}
