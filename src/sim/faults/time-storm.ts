/**
 * Faults that attack the cluster's time and ids: one clock leaps ahead by days, and PD loses all its disks. The cluster must hide both, so
 * the checks of TTLs, past reads and transactions stay as strict as without them.
 */
import type { Prng } from '../../base/prng.js';
import type { Cluster } from '../cluster.js';
import type { Counts } from '../counts.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { Machine } from '../world/machine.js';
import { pick } from '../pick.js';
import { mayRebuildPd, type Plan } from '../plan.js';
import type { World } from '../world/world.js';

const DAY_MS = 86_400_000;
/** PD stays away at least this long. Its timestamps can be ahead of the clocks, and a restarted store forgets those that it has served. */
export const REBUILD_MS_MIN = 3_000;

export class TimeStorm {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #plan: Plan;
  readonly #counts: Counts;
  readonly #random: Prng;
  /** The same machine leaps throughout a seed, because the cluster rightly follows a majority of clocks. */
  readonly #machine: Machine;
  /** How far its clock is ahead now. */
  #leapMs = 0;
  #isOver = false;

  constructor(world: World, cluster: Cluster, plan: Plan, counts: Counts) {
    this.#world = world;
    this.#cluster = cluster;
    this.#plan = plan;
    this.#counts = counts;
    this.#random = world.random('storm of time');
    const isPd = cluster.pdMembers.length > 0 && this.#random.chance(2, 3);
    this.#machine = pick(this.#random, ...(isPd ? cluster.pdMembers : cluster.stores)).machine;
  }

  begin(): void {
    const { timeFaults, hasOperator, stormMs } = this.#plan;
    // An operator may leave a region with one voter, which has no other clock to ask.
    if (timeFaults.includes('leap') && !hasOperator) this.#leapLater();
    if (mayRebuildPd(this.#plan)) {
      this.#later(this.#random.below(stormMs), () => this.#rebuildPd());
    }
  }

  end(): void {
    this.#isOver = true;
    this.#setLeap(0);
  }

  #leapLater(): void {
    this.#later(this.#random.below(pick(this.#random, 2_000, 10_000)), () => {
      const isRight = this.#leapMs === 0;
      if (isRight) this.#counts.clockLeaps++;
      this.#setLeap(isRight ? pick(this.#random, DAY_MS / 2, 2 * DAY_MS, 400 * DAY_MS) : 0);
      this.#leapLater();
    });
  }

  #setLeap(ms: number): void {
    if (ms === this.#leapMs) return;
    this.#machine.jumpClock(ms - this.#leapMs);
    this.#leapMs = ms;
    this.#world.note(`the clock of ${this.#machine.name} is ${ms / DAY_MS} days ahead`);
  }

  #rebuildPd(): void {
    this.#counts.pdRebuilds++;
    this.#world.note('PD loses all its disks');
    this.#cluster.rebuildPd(REBUILD_MS_MIN + this.#random.below(2_000));
  }

  #later(ms: number, strike: () => void): void {
    this.#world.at(this.#world.nowUs + ms * 1000, undefined, EVENT_KINDS.fault, () => {
      if (!this.#isOver) strike();
    });
  }
}
