/**
 * The scenario `members`: several processes share one embedded database with `multiProcess`. They are killed, frozen,
 * disconnected and closed, and the machine loses power. Most deaths are aimed at a step of the owner, and the members
 * also read between those steps.
 */

import type { Prng } from '../../../../base/prng.js';
import type { OpenOptions } from '../../../../engine/options.js';
import { SILENCE_MS_MAX } from '../../../../library/multi-process/protocol.js';
import { LOSE_UNSYNCED } from '../../env/mem-crash.js';
import { ENGINE } from '../../nodes/workdir.js';
import { pick, pickSome } from '../../pick.js';
import { drawPlan, type FaultKind, type Plan, type StrikeKind } from '../../plan.js';
import type { Scenario, SeedOptions, SimRun } from '../../run.js';
import type { Program } from '../../world/shared-machine.js';
import { checkAftermath } from './aftermath.js';
import { Group, type GroupPlan, type Life, WORKDIR } from './group.js';
import { checkWaitsIn } from './waits.js';

const KINDS: readonly FaultKind[] = ['kill', 'power', 'freeze', 'reset', 'slow'];
const LOOPS_PER_MEMBER = 2;
/** The chance that a member reads the rows of one workload before a step of the owner. */
const LOOK_PERCENT = 2;

export const MEMBERS: Scenario = {
  mustCount: [
    ...(['operations', 'increments', 'transfers', 'transactions', 'changes', 'locks'] as const),
    ...(['owners', 'kills', 'powerCuts', 'freezes', 'resets', 'slowDisks', 'unknown'] as const),
  ],
  drawPlan: drawMembersPlan,
  async run(run) {
    const random = run.world.random('members');
    const isWindows = run.world.random('platform').chance(1, 3);
    const plan = {
      platform: { isWindows, hasBootId: !isWindows },
      ...drawGroupPlan(run.plan, random),
    };
    run.world.note(JSON.stringify(plan));
    const group = new Group(run, plan);
    for (let slot = 0; slot <= plan.writers; slot++) group.start(slot, random.below(50));
    await new Storm(run, group, random).blow();
    await group.endWork();
    await checkWaitsIn(run, group, plan.options);
    await group.finish();
    await checkAftermath(group.machine.disk.killClone(), WORKDIR, plan.options, run.world.random('aftermath'));
  },
};

/** The plan has no cluster, and its link stands for Unix sockets. */
function drawMembersPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  const kinds = faults.filter((kind) => KINDS.includes(kind));
  return {
    ...drawPlan(random, kinds, stormMs),
    stores: 0,
    clients: 2 + random.below(3),
    pauseMs: pick(random, 60, 150),
    faultEveryMs: pick(random, 250, 500, 1500),
    link: { delayUs: 10, jitterUs: pick(random, 20, 500, 3000), bytesPerUs: 1000, lossPerMille: 0 },
  };
}

function drawGroupPlan({ clients, pauseMs }: Plan, random: Prng): GroupPlan {
  const stalls: OpenOptions = { memtableCount: 2, l0SlowdownTrigger: 2, l0StopTrigger: 3 };
  return {
    writers: clients,
    options: {
      ...ENGINE,
      ...(random.chance(1, 2) ? stalls : {}),
      ...pick<OpenOptions>(random, { durability: 'os' }, {}, {}),
    },
    restartMs: () => random.below(pick(random, 5, 100, 1000)),
    work(user, workloads, isOver) {
      const loop = async (): Promise<void> => {
        while (!isOver()) {
          // The calls of a burst share frames, WAL records and syncs.
          const burst = pickSome(user.random, workloads, pick(user.random, 1, 1, 4));
          await Promise.all(burst.map((workload) => workload.step(user)));
          await user.clock.sleep(user.random.below(pick(user.random, 2, 4 * pauseMs)));
        }
      };
      return Promise.all(Array.from({ length: LOOPS_PER_MEMBER }, loop));
    },
  };
}

class Storm {
  readonly #run: SimRun;
  readonly #group: Group;
  readonly #random: Prng;
  /** The faults that wait for a step of an owner. */
  #aimed: { steps: number; readonly strike: (host: Program) => void }[] = [];
  /** A freeze beyond the timeout takes much simulated time, so a seed has at most one. */
  #maySilence: boolean;

  constructor(run: SimRun, group: Group, random: Prng) {
    this.#run = run;
    this.#group = group;
    this.#random = random;
    this.#maySilence = random.chance(1, 2);
    group.machine.onStep = (host, what) => this.#onStep(host, what);
  }

  /** Injects the faults of the plan. @throws (rejects) Violation */
  async blow(): Promise<void> {
    const [run, random, { machine }] = [this.#run, this.#random, this.#group];
    const { faults, faultEveryMs, stormMs } = run.plan;
    const { syncUsMax } = machine;
    for (let leftMs = stormMs; leftMs > 0;) {
      const pauseMs = 1 + random.below(2 * faultEveryMs);
      await run.pass(pauseMs);
      leftMs -= pauseMs;
      if (machine.syncUsMax !== syncUsMax) this.#group.disturb('the disk is fast again', 500);
      machine.syncUsMax = syncUsMax;
      const lives = [...this.#group.lives];
      const host = lives.find(({ program }) => program === machine.host);
      const life = host !== undefined && random.chance(1, 2) ? host : pick(random, ...lives);
      if (lives.length === 0 || faults.length === 0) continue;
      if (random.chance(1, 5)) this.#close(life);
      else this.#strike(pick(random, ...faults), life);
    }
    this.#aimed = [];
    machine.syncUsMax = syncUsMax;
    if (faults.includes('power') && random.chance(1, 2)) await this.#cutPowerAfterClose();
  }

  /** The disk is slow, so the power fails before the sync of another member covers what `close` should have synced. */
  async #cutPowerAfterClose(): Promise<void> {
    const { lives, machine } = this.#group;
    const life = [...lives].find(({ program, user }) => user?.isLeaving === false && program !== machine.host);
    if (life === undefined) return;
    const { syncUsMax } = machine;
    machine.syncUsMax = 300_000;
    this.#group.leave(life, () => this.#cutPower());
    await this.#group.untilAfterFaults('a member does not close', () => !lives.has(life));
    machine.syncUsMax = syncUsMax;
  }

  #onStep(host: Program, what: string): void {
    const due = this.#aimed.find((fault) => --fault.steps <= 0);
    this.#group.look(due === undefined ? LOOK_PERCENT : 100);
    if (due === undefined) return;
    this.#aimed = this.#aimed.filter((fault) => fault !== due);
    this.#run.world.note(`a fault strikes before ${what}`);
    due.strike(host);
    this.#group.look(100);
  }

  #aim(strike: (host: Program) => void): void {
    this.#aimed.push({ steps: 1 + this.#random.below(pick(this.#random, 6, 40)), strike });
  }

  /** Some members die while they close, or the power fails meanwhile. */
  #close(life: Life): void {
    const { faults } = this.#run.plan;
    this.#group.leave(life);
    const kind = pick(this.#random, 'kill', 'power', undefined, undefined);
    if (kind !== undefined && faults.includes(kind)) this.#strike(kind, life);
  }

  #strike(kind: StrikeKind, life: Life): void {
    if (kind === 'kill') this.#kill(life);
    else if (kind === 'freeze') this.#freeze(life);
    else if (kind === 'power') this.#aim(() => this.#cutPower());
    else if (kind === 'reset') this.#aimReset();
    else this.#slowDisk();
  }

  #slowDisk(): void {
    const [group, { counts, plan }] = [this.#group, this.#run];
    counts.slowDisks++;
    group.machine.syncUsMax = 1000 * pick(this.#random, 20, 300);
    group.disturb('the disk is slow', 2 * plan.faultEveryMs);
  }

  /**
   * Schedules broken connections. If the seed has slow disks, half of the calls also slow the disk down, so that a
   * member reconnects while its writes still wait for a sync.
   */
  #aimReset(): void {
    if (this.#run.plan.faults.includes('slow') && this.#random.chance(1, 2)) this.#slowDisk();
    this.#aim(() => this.#reset());
  }

  #kill({ program }: Life): void {
    const [group, random] = [this.#group, this.#random];
    const kill = (victim: Program): void => {
      this.#run.counts.kills++;
      group.kill(victim);
    };
    if (random.chance(1, 4)) {
      kill(program);
      return;
    }
    this.#aim((host) => {
      if (random.chance(1, 6)) {
        group.disturb(`the owner's thread of ${host.process.name} ends`);
        group.machine.killOwner(host);
      } else {
        kill(host);
      }
      // Another process opens the database before the next owner has recovered it.
      const other = pick<Life | undefined>(random, undefined, ...group.lives);
      if (other !== undefined && random.chance(1, 3)) group.kill(other.program, random.below(30));
      // The next steps are those of the recovery.
      if (random.chance(1, 3)) this.#aim(kill);
    });
  }

  #cutPower(): void {
    const random = this.#random;
    this.#run.counts.powerCuts++;
    this.#group.cutPower(pick(random, LOSE_UNSYNCED, { seed: random.u32(), tearPercent: 30 }));
  }

  #reset(): void {
    const { counts, cluster } = this.#run;
    this.#group.disturb('connections break');
    counts.resets += cluster.net.breakConnections(() => this.#random.chance(2, 3));
  }

  /** Stops a whole process, as SIGSTOP does, or blocks only its main thread. */
  #freeze(life: Life): void {
    const [group, random] = [this.#group, this.#random];
    const isLong = this.#maySilence && random.chance(1, 4);
    this.#maySilence &&= !isLong;
    const ms = isLong ? SILENCE_MS_MAX + random.below(5000) : random.below(pick(random, 50, 1500, 6000));
    // Only a silent owner leaves writes with an unknown outcome.
    const program = (isLong && random.chance(2, 3) ? group.machine.host : undefined) ?? life.program;
    const threads = random.chance(2, 3) ? [program, program.owner ?? program] : [program];
    for (const { process } of new Set(threads)) process.stall(1000 * ms);
    // Freezes of one process add up.
    const forMs = (program.process.busyUntilUs - this.#run.world.nowUs) / 1000;
    const endMs = group.disturb(`${program.process.name} freezes for ${forMs} ms`, forMs);
    if (forMs >= SILENCE_MS_MAX - 5000) group.excuses.silentMs = Math.max(group.excuses.silentMs, endMs);
    this.#run.counts.freezes++;
  }
}
