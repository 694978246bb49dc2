/** The steps from which several kinds of faults are built. */

import type { Prng } from '../../../base/prng.js';
import type { Link } from '../net/link.js';
import type { SimNet } from '../net/sim-net.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { Machine } from '../world/machine.js';
import type { World } from '../world/world.js';

/** The directions in which a partition can cut links, as seen from the group that is cut off. */
export const DIRECTIONS = ['both ways', 'inwards', 'outwards'] as const;
export type Direction = (typeof DIRECTIONS)[number];

/** A node, or a client. */
type Endpoint = Machine | { readonly machine: Machine };

/** Calls `callback` after `ms`, regardless of crashes and freezes. */
export function later(world: World, ms: number, callback: () => void): void {
  world.at(world.nowUs + Math.round(ms * 1000), undefined, EVENT_KINDS.fault, callback);
}

/** Returns the links between two groups of machines. A machine that is in both groups keeps the link to itself. */
export function linksAcross(
  net: SimNet,
  near: readonly Endpoint[],
  far: readonly Endpoint[],
  direction: Direction,
): Link[] {
  const addressOf = (one: Endpoint): string => ('machine' in one ? one.machine : one).address;
  const links: Link[] = [];
  for (const a of near.map(addressOf)) {
    for (const b of far.map(addressOf).filter((one) => one !== a)) {
      if (direction !== 'inwards') links.push(net.link(a, b));
      if (direction !== 'outwards') links.push(net.link(b, a));
    }
  }
  return links;
}

/** Cuts the links for `ms`. Cuts do not nest: if two partitions share a link, the first one to end heals that link. */
export function cutFor(world: World, links: readonly Link[], ms: number): void {
  for (const link of links) link.cut();
  later(world, ms, () => {
    for (const link of links) link.heal();
  });
}

/** Sets the clock forward or back, by up to two seconds or twenty minutes. */
export function jumpClock(world: World, random: Prng, machine: Machine): void {
  const ms = random.below(random.chance(1, 2) ? 2000 : 1_200_000);
  machine.jumpClock(random.chance(1, 2) ? ms : -ms);
  world.note(`the clock of ${machine.name} jumps by up to ${ms} ms`);
}
