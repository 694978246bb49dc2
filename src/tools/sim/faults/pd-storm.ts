/**
 * Injects faults into PD: its members die, freeze, are partitioned from stores or from each other, and their clocks
 * jump.
 */

import type { Prng } from '../../../base/prng.js';
import type { Store } from '../cluster.js';
import { pick, sample } from '../pick.js';
import type { SimRun } from '../run.js';
import type { Death } from '../world/machine.js';
import { cutFor, DIRECTIONS, jumpClock, linksAcross } from './actions.js';

/**
 * Upper bounds for the length of an outage: shorter than a store's wait for a timestamp, about as long, longer than an
 * election, and long.
 */
const AWAY_MS = [50, 200, 1000, 1000, 5000, 12_000];

/** Injects one random fault. With `hasTrueClocks`, no clock jumps. */
export function strikePd({ world, cluster, counts }: SimRun, random: Prng, hasTrueClocks: boolean): void {
  const { pdMembers, stores, net } = cluster;
  if (pdMembers.length === 0) return;
  counts.pdFaults++;
  const ms = random.below(pick(random, ...AWAY_MS));
  const one = pick(random, ...pdMembers);
  const members = random.chance(1, 2) ? pdMembers : [one];
  const kill = (member: Store, death: Death): void => {
    const { process } = member.machine;
    if (process === undefined) return;
    world.note(`${process.name} dies: ${death.kind}`);
    cluster.kill(member, death, ms);
  };
  const cut = (near: readonly Store[], far: readonly Store[]): void => {
    const direction = pick(random, ...DIRECTIONS);
    const links = linksAcross(net, near, far, direction);
    if (links.length === 0) return;
    world.note(`${namesOf(near)} cut off from ${namesOf(far)} for ${ms} ms, ${direction}`);
    cutFor(world, links, ms);
  };
  switch (random.below(6)) {
    case 0:
      for (const member of members) kill(member, { kind: 'kill' });
      return;
    case 1:
      for (const member of members) {
        const policy = { seed: random.u32(), tearPercent: random.chance(1, 2) ? 30 : 0 };
        kill(member, { kind: 'power', policy });
      }
      return;
    case 2:
      for (const process of members.flatMap(({ machine }) => machine.process ?? [])) {
        world.note(`${process.name} stands still for ${ms} ms`);
        process.stall(ms * 1000);
      }
      return;
    case 3:
      return cut(members, stores);
    case 4:
      // Only some stores lose PD; the others still reach it.
      return cut(members, sample(random, stores, 1 + random.below(stores.length)));
    case 5:
      if (random.chance(1, 2) && !hasTrueClocks) jumpClock(world, random, one.machine);
      else cut([one], pdMembers);
  }
}

const namesOf = (nodes: readonly Store[]): string => nodes.map(({ machine }) => machine.name).join(' ');
