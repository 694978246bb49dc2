/**
 * Part of the fault `full`: in a cluster that PD balances, the stores get disks of unequal sizes. One store has little
 * free space, which changes as if other programs used its disk. PD then moves replicas by capacity and off that store
 * while the other faults strike. The end of the storm lifts all limits.
 */

import { KIB, MIB } from '../../../base/limits.js';
import { pick } from '../pick.js';
import type { SimRun } from '../run.js';
import { later } from './actions.js';

const RESIZE_MS_MAX = 12_000;
/** A store may still stumble over an earlier disk error for this long. */
const EXCUSE_MS = 2000;

export function startUnequalDisks({ plan, world, cluster }: SimRun, isOver: () => boolean): void {
  if (!plan.isSpread || !plan.faults.includes('full')) return;
  // The generator is separate, so that the other draws of a seed do not depend on this fault.
  const random = world.random('unequal disks');
  if (random.chance(1, 3)) return;
  const small = pick(random, ...cluster.stores);
  const capacities = new Map(cluster.stores.map((store) => [store, pick(random, 64, 64, 128, 512) * MIB]));
  small.excuses++;
  const resize = (): void => {
    if (isOver()) {
      later(world, EXCUSE_MS, () => small.excuses--);
      return;
    }
    // A simulated store keeps 512 KiB free.
    const room = pick(random, 400, 540, 600, 800, 4000) * KIB;
    world.note(`the disks are unequal, and that of ${small.machine.name} has room for ${room} bytes`);
    capacities.set(small, small.machine.disk.usedBytes + room);
    for (const [{ machine }, bytes] of capacities) machine.disk.setCapacity(bytes);
    later(world, 1000 + random.below(RESIZE_MS_MAX), resize);
  };
  resize();
}
