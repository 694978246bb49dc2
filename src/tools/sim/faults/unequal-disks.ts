/**
 * Part of the fault `full`: in a cluster that PD balances, the stores get disks of unequal sizes. One store has little
 * free space, which changes as if other programs used its disk. PD then moves replicas by capacity and off that store
 * while the other faults strike. The end of the storm lifts all limits.
 */

import { KIB, MIB } from '../../../base/limits.js';
import { pick } from '../pick.js';
import { type FaultKind, type Plan, SPREAD_STORES } from '../plan.js';
import type { SimRun } from '../run.js';
import { later } from './actions.js';

const RESIZE_MS_MAX = 12_000;
/** A store may still stumble over an earlier disk error for this long. */
const EXCUSE_MS = 2000;
/** Few seeds draw both a spread cluster and the fault `full`, so one in this many gets both if its plan allows. */
const SEEDS_PER_TURN = 4;
/** The seeds up to this one keep their drawn plans, because they must find the bugs of `npm run test:sim-bugs`. */
const DRAWN_SEED_MAX = 20;

export const hasUnequalDisks = ({ isSpread, faults }: Plan): boolean => isSpread && faults.includes('full');

/** Changes the plan so that it has unequal disks, if this seed has its turn. `kinds` are the allowed faults. */
export function fitToUnequalDisks(plan: Plan, seed: number, kinds: readonly FaultKind[]): Plan {
  const hasTurn = kinds.includes('full') && seed > DRAWN_SEED_MAX && seed % SEEDS_PER_TURN === 1;
  // PD needs several regions to balance, and an operator would undo its work.
  const maySpread = plan.isSpread || (plan.pdMembers > 0 && plan.cuts.length > 0 && !plan.hasOperator);
  if (!hasTurn || !maySpread) return plan;
  return { ...plan, isSpread: true, stores: SPREAD_STORES, faults: [...new Set([...plan.faults, 'full' as const])] };
}

export function startUnequalDisks({ plan, world, cluster }: SimRun, isOver: () => boolean): void {
  if (!hasUnequalDisks(plan)) return;
  // The generator is separate, so that the other draws of a seed do not depend on this fault.
  const random = world.random('unequal disks');
  // A simulated store keeps 512 KiB free. In some runs, the small disk never leaves it much more.
  const rooms = random.chance(1, 3) ? ([400, 540, 600] as const) : ([400, 540, 600, 800, 4000] as const);
  const small = pick(random, ...cluster.stores);
  const capacities = new Map(cluster.stores.map((store) => [store, pick(random, 64, 64, 128, 512) * MIB]));
  small.excuses++;
  const resize = (): void => {
    if (isOver()) {
      later(world, EXCUSE_MS, () => small.excuses--);
      return;
    }
    const room = pick<number>(random, ...rooms) * KIB;
    world.note(`the disks are unequal, and that of ${small.machine.name} has room for ${room} bytes`);
    capacities.set(small, small.machine.disk.usedBytes + room);
    for (const [{ machine }, bytes] of capacities) machine.disk.setCapacity(bytes);
    later(world, 1000 + random.below(RESIZE_MS_MAX), resize);
  };
  resize();
}
