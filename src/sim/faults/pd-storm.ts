/** Injects faults into PD: its members die, freeze, are partitioned from stores or from each other, and their clocks jump. */
import type { Prng } from '../../base/prng.js';
import type { Cluster, Store } from '../cluster.js';
import type { Counts } from '../counts.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { Death } from '../world/machine.js';
import type { World } from '../world/world.js';

/**
 * Upper bounds for the length of an outage: shorter than a store's wait for a timestamp, about as long, longer than an election,
 * and long.
 */
const AWAY_MS = [50, 200, 1000, 1000, 5000, 12_000];
const SIDES = ['both ways', 'inwards', 'outwards'];

export class PdStorm {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #counts: Counts;
  readonly #random: Prng;
  readonly #hasTrueClocks: boolean;

  constructor(world: World, cluster: Cluster, counts: Counts, hasTrueClocks: boolean) {
    this.#world = world;
    this.#cluster = cluster;
    this.#counts = counts;
    this.#hasTrueClocks = hasTrueClocks;
    this.#random = world.random('storm of the control plane');
  }

  strike(): void {
    const { pdMembers, stores } = this.#cluster;
    if (pdMembers.length === 0) return;
    this.#counts.pdFaults++;
    const ms = this.#random.below(AWAY_MS[this.#random.below(AWAY_MS.length)] as number);
    const [one] = this.#some(pdMembers, 1) as [Store];
    const isForAll = this.#random.chance(1, 2);
    const members = isForAll ? pdMembers : [one];
    switch (this.#random.below(6)) {
      case 0:
        for (const member of members) this.#kill(member, { kind: 'kill' }, ms);
        return;
      case 1:
        for (const member of members) {
          const policy = {
            seed: this.#random.u32(),
            tearPercent: this.#random.chance(1, 2) ? 30 : 0,
          };
          this.#kill(member, { kind: 'power', policy }, ms);
        }
        return;
      case 2:
        for (const { machine } of members) this.#freeze(machine.process, ms);
        return;
      case 3:
        this.#cut(members, stores, ms);
        return;
      case 4:
        // Only some stores lose PD; the others still reach it.
        this.#cut(members, this.#some(stores, 1 + this.#random.below(stores.length)), ms);
        return;
      case 5:
        if (this.#random.chance(1, 2) && !this.#hasTrueClocks) this.#jumpClock(one);
        else this.#cut([one], pdMembers, ms);
    }
  }

  #some(stores: readonly Store[], count: number): readonly Store[] {
    const left = [...stores];
    return Array.from({ length: count }, () =>
      left.splice(this.#random.below(left.length), 1),
    ).flat();
  }

  #kill(member: Store, death: Death, ms: number): void {
    const { process } = member.machine;
    if (process === undefined) return;
    this.#world.note(`${process.name} dies: ${death.kind}`);
    this.#cluster.kill(member, death, ms);
  }

  #freeze(process: Store['machine']['process'], ms: number): void {
    if (process === undefined) return;
    this.#world.note(`${process.name} stands still for ${ms} ms`);
    process.stall(ms * 1000);
  }

  #cut(members: readonly Store[], others: readonly Store[], ms: number): void {
    const side = this.#random.below(SIDES.length);
    const { net } = this.#cluster;
    const ways = members.flatMap(({ machine: { address } }) =>
      others
        .filter(({ machine }) => machine.address !== address)
        .flatMap(({ machine: other }) => [
          ...(side === 1 ? [] : [net.link(address, other.address)]),
          ...(side === 2 ? [] : [net.link(other.address, address)]),
        ]),
    );
    if (ways.length === 0) return;
    const names = (some: readonly Store[]): string =>
      some.map(({ machine }) => machine.name).join(' ');
    this.#world.note(
      `${names(members)} cut off from ${names(others)} for ${ms} ms, ${SIDES[side]}`,
    );
    for (const way of ways) way.cut();
    this.#world.at(this.#world.nowUs + ms * 1000, undefined, EVENT_KINDS.fault, () => {
      for (const way of ways) way.heal();
    });
  }

  #jumpClock({ machine }: Store): void {
    const ms = this.#random.below(this.#random.chance(1, 2) ? 2000 : 1_200_000);
    machine.jumpClock(this.#random.chance(1, 2) ? ms : -ms);
    this.#world.note(`the clock of ${machine.name} jumps by up to ${ms} ms`);
  }
}
