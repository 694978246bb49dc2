/**
 * How full the disk of a store is, and how much of the cluster's data the store should hold. The *usable* space of a
 * store is its capacity (disk-history.ts) without the reserve, and its *fill* is the used share of that space. A store
 * refuses writes at a fill of about 1.
 */

import { RESERVE_MAX, reserveFor } from '../../../engine/write/reserve.js';
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';

/** Above this fill, a store is running out of space, and PD moves replicas off it. */
export const HIGH_FILL = 0.8;
/**
 * A move that nothing forces may fill its target this far. The distance to HIGH_FILL keeps such a move from causing the
 * opposite one.
 */
export const OPTIONAL_FILL = 0.7;
/** Usable spaces within this factor of the median count as equal, because equal disks never report equal figures. */
const EQUAL_WITHIN = 1.1;

/** The free space that a store keeps (raftstore/fitness/disk-space.ts), or a little more. */
function reserveOf(plan: Plan, capacity: number): number {
  return Math.max(plan.options.reserveBytesMin, 2 * reserveFor(capacity));
}

const usableOf = (plan: Plan, capacity: number): number => Math.max(1, capacity - reserveOf(plan, capacity));

/** The free space of a store after the planned snapshots, or Infinity if it is unknown. */
export const freeBytesOf = ({ freeBytes = Infinity, incomingBytes }: PlannedStore): number => freeBytes - incomingBytes;

/** True if the store can take a replica of the region at all: it has its reserve free, and twice the region's size. */
export function hasRoom(plan: Plan, store: PlannedStore, { bytes }: PlannedRegion): boolean {
  const { disk, freeBytes = 0, isFull } = store;
  const reserve = disk === undefined ? 2 * RESERVE_MAX : reserveOf(plan, disk.bytes + freeBytes);
  return isFull !== true && freeBytesOf(store) >= reserve + 2 * bytes;
}

/**
 * The fill that a store will have when the planned replicas have left and their space is free. It is 0 if the disk is
 * unknown.
 */
export function fillOf(plan: Plan, { disk, bytes }: PlannedStore): number {
  if (disk === undefined) return 0;
  return Math.min(disk.bytes, disk.amplification * bytes) / usableOf(plan, disk.capacity);
}

/**
 * The fill of a store with a further replica. Unlike `fillOf`, it counts on no space that has yet to be freed. By
 * default, it uses the capacity of the last report.
 */
export function fillWith(plan: Plan, store: PlannedStore, region: PlannedRegion, capacityMax = Infinity): number {
  const { disk, freeBytes = 0, incomingBytes } = store;
  if (disk === undefined) return 0;
  const capacity = Math.min(capacityMax, disk.bytes + freeBytes);
  return (disk.bytes + incomingBytes + region.bytes) / usableOf(plan, capacity);
}

/** True if the store has room for a replica that need not move, even if its capacity falls to its recent minimum. */
export function hasSpareRoom(plan: Plan, store: PlannedStore, region: PlannedRegion): boolean {
  return hasRoom(plan, store, region) && fillWith(plan, store, region, store.disk?.capacityMin) <= OPTIONAL_FILL;
}

/**
 * Sets the scales of the stores: their usable space as a multiple of the median. A store whose disk is unknown keeps
 * the scale 1.
 */
export function scaleStores(plan: Plan): void {
  const stores = [...plan.stores.values()];
  const spaces = stores.flatMap((store) =>
    plan.isOpen(store) && store.disk !== undefined ? [usableOf(plan, store.disk.capacityMin)] : [],
  );
  const median = spaces.sort((a, b) => a - b)[spaces.length >> 1];
  if (median === undefined) return;
  // The scale has no step at the edge of EQUAL_WITHIN, where a small change of a disk would move many replicas.
  const scaleOf = (capacity: number): number => {
    const ratio = usableOf(plan, capacity) / median;
    return ratio > 1 ? Math.max(1, ratio / EQUAL_WITHIN) : Math.min(1, ratio * EQUAL_WITHIN);
  };
  for (const store of stores) {
    if (store.disk === undefined) continue;
    store.scaleMin = scaleOf(store.disk.capacityMin);
    store.scaleMax = scaleOf(store.disk.capacityMax);
  }
}

/** The size of a store for comparing it with others when it is to give a replica away. */
export const sizeAsSource = ({ bytes, scaleMax }: PlannedStore): number => bytes / scaleMax;

/** The size of a store when it is to receive a replica. It is never below `sizeAsSource`. */
export const sizeAsTarget = ({ bytes, scaleMin }: PlannedStore): number => bytes / scaleMin;
