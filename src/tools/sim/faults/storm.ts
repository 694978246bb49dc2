/** The fault injector ("storm") of a run. The seed determines each fault's kind, target and duration. */

import type { Prng } from '../../../base/prng.js';
import type { Cluster, Store } from '../cluster.js';
import type { Counts } from '../counts.js';
import { type CrashPolicy, LOSE_UNSYNCED } from '../env/mem-crash.js';
import { pick } from '../pick.js';
import type { StrikeKind, Plan } from '../plan.js';
import type { SimRun } from '../run.js';
import type { Death } from '../world/machine.js';
import type { World } from '../world/world.js';
import { cutFor, type Direction, DIRECTIONS, jumpClock, later, linksAcross } from './actions.js';
import { strikePd } from './pd-storm.js';
import { startTimeStorm } from './time-storm.js';

/** A process that should crash at a disk call is killed after this time if it has not made that call. */
const DEATH_MS_MAX = 2000;
/** One in this many elections is followed by a coup; see `#maybeCoup`. */
const COUP_ONE_IN = 4;
/** Upper bounds for the number of mutating disk calls until a delayed crash; see `#kill`. */
const CALLS_MAX = [2, 10, 60];
/** Upper bounds for a store's downtime: shorter than an election, about as long, and longer. */
const DOWN_MS = [10, 100, 100, 400, 400, 1500, 6000];

export class Storm {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #plan: Plan;
  readonly #counts: Counts;
  readonly #random: Prng;
  /**
   * Chooses the variants of some faults. It has its own stream, so that a new variant does not change the other draws.
   */
  readonly #variants: Prng;
  readonly #strikePd: () => void;
  readonly #endTimeStorm: () => void;
  #isOver = false;

  /** Starts injecting the faults of `plan` into the run's current cluster. */
  constructor(run: SimRun, plan = run.plan) {
    const { world, cluster, counts } = run;
    this.#world = world;
    this.#cluster = cluster;
    this.#plan = plan;
    this.#counts = counts;
    this.#random = world.random('storm');
    this.#variants = world.random('storm variants');
    const pdRandom = world.random('storm of the control plane');
    this.#strikePd = () => strikePd(run, pdRandom, plan.api?.hasTrueClocks === true);
    cluster.onElection = (leader) => this.#maybeCoup(leader);
    cluster.onChange = () => this.#maybeDisturb();
    if (plan.faults.length > 0) this.#next();
    this.#endTimeStorm = startTimeStorm(run, plan);
  }

  /**
   * Stops injecting faults, heals the network, cancels crashes at disk calls, restores the disks' speed and capacity,
   * and resumes frozen processes. It does not restart stores: they return after their downtime, or when the run calls
   * `Cluster.startAll`.
   */
  end(): void {
    this.#isOver = true;
    this.#world.note('the faults are over');
    this.#endTimeStorm();
    this.#cluster.net.healAll();
    for (const { machine } of [...this.#cluster.stores, ...this.#cluster.pdMembers]) {
      machine.cancelDeath();
      machine.delaySyncs(0);
      machine.disk.setCapacity(undefined);
      if (machine.process !== undefined) machine.process.busyUntilUs = 0;
    }
  }

  /**
   * May stage a "coup": right after an election, the leader is partitioned from the other stores, which lose power and
   * restart at once. A voter that has not synced its vote can then elect a second leader in the same term.
   */
  #maybeCoup(leader: Store): void {
    const { faults } = this.#plan;
    if (this.#isOver || !faults.includes('power')) return;
    // Scale the probability down with the number of regions, because each region has its own elections.
    if (!this.#random.chance(1, COUP_ONE_IN * this.#cluster.regionIds.length)) return;
    const others = this.#cluster.stores.filter((store) => store !== leader);
    this.#cutOff([leader], 'both ways', 100 + this.#random.below(3000));
    this.#later(0, () => {
      for (const store of others) {
        if (!store.machine.isRunning) continue;
        this.#counts.powerCuts++;
        this.#world.note(`${store.machine.process?.name} dies: power`);
        const death: Death = { kind: 'power', policy: LOSE_UNSYNCED };
        this.#cluster.kill(store, death, this.#random.below(10));
      }
    });
  }

  /**
   * May inject a fault in the middle of a membership change. It is called for each store on which the change takes
   * effect.
   */
  #maybeDisturb(): void {
    if (this.#plan.faults.length === 0 || !this.#random.chance(1, 4)) return;
    this.#later(this.#random.below(50), () => {
      if (!this.#isOver) this.#strike();
    });
  }

  #later(ms: number, callback: () => void): void {
    later(this.#world, ms, callback);
  }

  #next(): void {
    this.#later(this.#random.below(2 * this.#plan.faultEveryMs), () => {
      if (this.#isOver) return;
      this.#strike();
      this.#next();
    });
  }

  /** Injects one fault of a random kind. */
  #strike(): void {
    const kind = pick(this.#random, ...this.#plan.faults);
    const store = this.#pickStore();
    const strikes: Record<StrikeKind, () => void> = {
      kill: () => {
        this.#counts.kills++;
        this.#kill(store, { kind: 'kill' });
      },
      power: () => this.#cutPower(store),
      freeze: () => this.#freeze(store),
      cut: () => this.#cut(),
      reset: () => this.#reset(store),
      slow: () => this.#slow(store),
      clock: () => {
        this.#counts.clockJumps++;
        jumpClock(this.#world, this.#random, store.machine);
      },
      sync: () => this.#failSync(store),
      full: () => this.#exhaust(store),
      lose: () => this.#loseDisk(store),
      pd: this.#strikePd,
    };
    strikes[kind]();
  }

  /**
   * Picks the target of a fault. At least half of the faults hit the store that won the latest election in any region,
   * because most bugs involve a leader.
   */
  #pickStore(): Store {
    const { leader } = this.#cluster;
    if (leader !== undefined && this.#random.chance(1, 2)) return leader;
    return pick(this.#random, ...this.#cluster.stores);
  }

  #downMs(): number {
    return this.#random.below(pick(this.#random, ...DOWN_MS));
  }

  /** Kills a store, either at once or in the middle of its next disk writes. */
  #kill(store: Store, death: Death): void {
    const { machine } = store;
    if (!machine.isRunning) return;
    const { process } = machine;
    const downMs = this.#downMs();
    if (this.#random.chance(1, 2)) {
      this.#world.note(`${process?.name} dies: ${death.kind}`);
      this.#cluster.kill(store, death, downMs);
      return;
    }
    const calls = 1 + this.#random.below(pick(this.#random, ...CALLS_MAX));
    machine.dieAtCall(calls, death, () => this.#cluster.revive(store, downMs));
    this.#later(DEATH_MS_MAX, () => {
      if (machine.process === process && process?.isDead === false && !this.#isOver) {
        this.#cluster.kill(store, death, downMs);
      }
    });
  }

  /** Cuts the power of one machine or of all machines. */
  #cutPower(store: Store): void {
    const isForAll = this.#random.chance(1, 4);
    for (const one of isForAll ? this.#cluster.stores : [store]) {
      this.#counts.powerCuts++;
      this.#kill(one, { kind: 'power', policy: this.#drawLoss() });
    }
  }

  #drawLoss(): CrashPolicy {
    if (this.#random.chance(1, 3)) return loseDirectory(this.#random.chance(1, 2));
    const tearPercent = this.#random.chance(1, 2) ? 30 : 0;
    return { seed: this.#random.u32(), tearPercent };
  }

  #freeze({ machine }: Store): void {
    const { process } = machine;
    if (process === undefined) return;
    if (this.#random.chance(1, 4)) {
      this.#slowDown({ machine }, 100 + this.#random.below(5000));
      return;
    }
    this.#counts.freezes++;
    const ms = 10 + this.#random.below(this.#random.chance(1, 5) ? 10_000 : 1500);
    this.#world.note(`${process.name} stands still for ${ms} ms`);
    process.stall(ms * 1000);
  }

  #cut(): void {
    const { leader, stores } = this.#cluster;
    const ms = 50 + this.#random.below(this.#random.chance(1, 8) ? 12_000 : 1500);
    if (leader !== undefined && this.#random.chance(1, 3)) {
      // Another store takes over, and the old leader notices late.
      this.#cutOff([leader], 'both ways', ms);
      if (this.#plan.faults.includes('freeze')) this.#slowDown(leader, ms);
      return;
    }
    if (this.#variants.chance(1, 4)) {
      this.#cutLink(ms);
      return;
    }
    const group = stores.filter(() => this.#random.chance(1, 2));
    this.#cutOff(group, pick(this.#random, ...DIRECTIONS), ms);
  }

  /** Cuts the link from one store to one other, and maybe the way back. Both stores still reach all others. */
  #cutLink(ms: number): void {
    const { stores, net } = this.#cluster;
    const from = this.#pickStore().machine;
    const to = pick(this.#variants, ...stores.filter(({ machine }) => machine !== from)).machine;
    const direction = this.#variants.chance(1, 2) ? 'both ways' : 'outwards';
    const links = linksAcross(net, [from], [to], direction);
    this.#counts.cuts += links.length;
    this.#world.note(`${from.name} cut off from ${to.name} for ${ms} ms, ${direction}`);
    cutFor(this.#world, links, ms);
  }

  /** Starves the process of CPU time: it runs only in short, occasional bursts. */
  #slowDown({ machine }: Pick<Store, 'machine'>, ms: number): void {
    const { process } = machine;
    if (process === undefined) return;
    this.#counts.freezes++;
    this.#world.note(`${process.name} is slow for ${ms} ms`);
    const endUs = this.#world.nowUs + ms * 1000;
    const stallUs = 20_000 + this.#random.below(200_000);
    const again = (): void => {
      if (process.isDead || this.#isOver || this.#world.nowUs > endUs) return;
      process.stall(stallUs);
      this.#later((stallUs + this.#random.below(20_000)) / 1000, again);
    };
    again();
  }

  /** Partitions `group` from the other stores for `ms`. Each client is on one side or reaches both. */
  #cutOff(group: readonly Store[], direction: Direction, ms: number): void {
    const { stores, clients, net } = this.#cluster;
    const near = group.map(({ machine }) => machine);
    const far = stores.filter((store) => !group.includes(store)).map(({ machine }) => machine);
    if (near.length === 0 || far.length === 0) return;
    for (const client of clients) [near, far, []][this.#random.below(3)]?.push(client);
    const links = linksAcross(net, near, far, direction);
    this.#counts.cuts += links.length;
    const names = group.map(({ machine }) => machine.name).join(' ');
    this.#world.note(`${names} cut off for ${ms} ms, ${direction}`);
    cutFor(this.#world, links, ms);
    if (this.#random.chance(1, 2)) {
      // Connections across the partition are reset. Without a reset they would just stall.
      const nearBy = new Set(near.map(({ address }) => address));
      const farOff = new Set(far.map(({ address }) => address));
      net.breakConnections((a, b) => (nearBy.has(a) && farOff.has(b)) || (nearBy.has(b) && farOff.has(a)));
    }
  }

  #reset({ machine }: Store): void {
    const count = this.#cluster.net.breakConnections(
      (from, to) => (from === machine.address || to === machine.address) && this.#random.chance(2, 3),
    );
    this.#counts.resets += count;
    this.#world.note(`${count} connections of ${machine.name} break`);
  }

  #slow(store: Store): void {
    const { machine } = store;
    const { stores, pdMembers, net } = this.#cluster;
    const slowMs = this.#random.below(10_000);
    if (this.#random.chance(1, 2)) {
      const delayMs = 20 << this.#random.below(6);
      this.#slowDisk(store, delayMs, slowMs);
      if (this.#variants.chance(1, 3) && pdMembers.length > 0) {
        this.#slowDisk(pick(this.#variants, ...pdMembers), delayMs, slowMs);
      }
      // This is the most revealing time for a power cut, because much is written and little is synced.
      if (this.#plan.faults.includes('power') && this.#random.chance(1, 2)) {
        this.#later(this.#random.below(slowMs + 1), () => {
          if (this.#isOver) return;
          this.#counts.powerCuts++;
          this.#kill(store, { kind: 'power', policy: loseDirectory(true) });
        });
      }
      return;
    }
    const factor = 4 << this.#random.below(5);
    this.#counts.slowLinks++;
    this.#world.note(`the ways to ${machine.name} take ${factor} times as long`);
    for (const { machine: other } of stores) {
      const link = net.link(other.address, machine.address);
      const { options } = link;
      link.options = {
        ...this.#plan.link,
        delayUs: this.#plan.link.delayUs * factor,
        lossPerMille: this.#random.chance(1, 3) ? 300 : options.lossPerMille,
      };
    }
    this.#later(slowMs, () => {
      for (const { machine: other } of stores) {
        net.link(other.address, machine.address).options = this.#plan.link;
      }
    });
  }

  #slowDisk({ machine }: Store, delayMs: number, slowMs: number): void {
    this.#counts.slowDisks++;
    this.#world.note(`syncs of ${machine.name} take up to ${delayMs} ms longer`);
    machine.delaySyncs(delayMs);
    this.#later(slowMs, () => machine.delaySyncs(0));
  }

  /**
   * Fails a sync. The machine is then rebooted, which exposes the pages that the kernel dropped. While `store.excuses`
   * is above 0, a store that exits with a disk error is restarted instead of failing the run.
   */
  #failSync(store: Store): void {
    const { machine } = store;
    if (!machine.isRunning) return;
    this.#counts.failedSyncs++;
    store.excuses++;
    this.#world.note(`the next sync of ${machine.name} fails`);
    machine.failSync();
    this.#later(500 + this.#random.below(3000), () => {
      store.excuses--;
      this.#world.note(`${machine.name} is booted`);
      this.#cluster.kill(store, { kind: 'power', policy: this.#drawLoss() }, this.#downMs());
    });
  }

  /** Fills the disk of one store or of all stores, or leaves a store without file descriptors. */
  #exhaust(store: Store): void {
    const variant = this.#variants.below(6);
    if (variant === 0) this.#denyDescriptors(store);
    else for (const one of variant === 1 ? this.#cluster.stores : [store]) this.#fill(one);
  }

  #denyDescriptors(store: Store): void {
    const { machine } = store;
    if (!machine.isRunning) return;
    this.#counts.fullDisks++;
    store.excuses++;
    this.#world.note(`${machine.name} has no file descriptors`);
    const fault = machine.disk.injectFault({
      op: ['open', 'create'],
      errno: 'EMFILE',
      times: Infinity,
    });
    this.#later(200 + this.#variants.below(2500), () => {
      fault.cancel();
      this.#later(2000, () => store.excuses--);
    });
  }

  #fill(store: Store): void {
    const { machine } = store;
    this.#counts.fullDisks++;
    store.excuses++;
    // The larger room is near the reserve, where the store refuses puts but still writes.
    const room = this.#random.below(20_000) + (this.#variants.chance(1, 3) ? this.#variants.below(700_000) : 0);
    this.#world.note(`the disk of ${machine.name} has room for ${room} bytes`);
    machine.disk.setCapacity(machine.disk.usedBytes + room);
    this.#later(200 + this.#random.below(5000), () => {
      machine.disk.setCapacity(undefined);
      this.#later(2000, () => store.excuses--);
    });
  }

  /**
   * Wipes a disk, but only one at a time and only if enough replicas remain. The simulated operator, which changes the
   * membership, sets `mayLoseDisk` again once it has replaced the lost replicas. A run without an operator loses at
   * most one disk.
   */
  #loseDisk(store: Store): void {
    if (!this.#cluster.mayLoseDisk || store.isLost || this.#random.chance(2, 3)) return;
    this.#cluster.mayLoseDisk = false;
    this.#counts.lostDisks++;
    this.#world.note(`the disk of ${store.machine.name} is lost`);
    store.machine.die({ kind: 'kill' });
    store.machine.replaceDisk();
    store.isLost = true;
    store.isAwaited = false;
    this.#later(this.#downMs(), () => this.#cluster.start(store));
  }
}

/**
 * Returns a crash policy that loses all unsynced file data of the Raft log and keeps all other data, or the reverse if
 * `isLogLost` is false. Directory entries always survive. Choice 0 is the synced state, and `count - 1` is the newest.
 */
function loseDirectory(isLogLost: boolean): CrashPolicy {
  return {
    choose: ({ kind, path, count }) => (kind === 'directory' || path.includes('/raft/') !== isLogLost ? count - 1 : 0),
  };
}
