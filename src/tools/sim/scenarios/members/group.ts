/**
 * The members of one simulated database, and their supervisor. Each slot has one process at a time, and the last slot
 * is read-only.
 *
 * A power loss may undo writes that a member has read, which no history would explain. It therefore ends an *epoch*:
 * the histories are checked against the disk as it was before the loss, and the workloads start again on new keys.
 * Unless the members have the durability `os`, the disk after the loss must also hold all that was acknowledged.
 */

import { hasCode } from '../../../../base/errors.js';
import { startJob } from '../../../../engine/jobs.js';
import type { OpenOptions } from '../../../../engine/options.js';
import { openMember } from '../../../../library/embedded/member-db.js';
import { byteDbOf, openBytes } from '../../../../library/embedded/open-bytes.js';
import type { CrashPolicy } from '../../env/mem-crash.js';
import type { MemFs, SimPlatform } from '../../env/mem-fs.js';
import { createSimEnv } from '../../env/sim-env.js';
import type { SimRun } from '../../run.js';
import { type Guarantee, violationOf } from '../../violation.js';
import { withKeyOfDisk } from '../../world/encryption.js';
import { EVENT_KINDS } from '../../world/event-kind.js';
import { isThreadKilled, type Program, SharedMachine } from '../../world/shared-machine.js';
import { SharedCounter } from './counter.js';
import { DefinedPipelines } from './defined.js';
import { Bulk, DurableRows } from './durable.js';
import { Pipelines, MemberRegisters } from './registers.js';
import { MemberBank, Locks, Recorded } from './transactions.js';
import { type Excuses, isOfClose, type User, type Workload } from './user.js';

export const WORKDIR = '/shared';
/** The time in which a healthy group must finish its calls. It covers a timeout, and the pauses after failures. */
export const CALM_MS = 60_000;

export interface GroupPlan {
  /** The number of members that write. */
  readonly writers: number;
  readonly options: OpenOptions;
  /** Default: Linux. On Windows, the members use named pipes. */
  readonly platform?: SimPlatform;
  /** The time after which a slot gets its next process. */
  restartMs(): number;
  /** What a member that writes does. It must return soon after `isOver` has become true. */
  work(user: User, workloads: readonly Workload[], isOver: () => boolean): Promise<unknown>;
}

interface Epoch {
  readonly counter: SharedCounter;
  readonly workloads: readonly Workload[];
}

interface EndedEpoch {
  readonly workloads: readonly Workload[];
  readonly disk: MemFs;
  /** The disk after the power loss that has ended the epoch, if every acknowledged write must be on it. */
  readonly survivor?: MemFs | undefined;
}

export interface Life {
  readonly slot: number;
  readonly program: Program;
  /** Undefined until the database is open. */
  user: User | undefined;
  isDone: boolean;
}

export class Group {
  readonly machine: SharedMachine;
  readonly lives = new Set<Life>();
  readonly excuses: Excuses = { disturbedMs: 0, silentMs: 0 };
  readonly #run: SimRun;
  readonly #plan: GroupPlan;
  readonly #durable = new DurableRows();
  readonly #ended: EndedEpoch[] = [];
  #epoch: Epoch;
  #isOver = false;

  constructor(run: SimRun, plan: GroupPlan) {
    this.#run = run;
    this.#plan = plan;
    this.machine = new SharedMachine(run.world, run.cluster.net, 4 * run.plan.syncUs, plan.platform);
    this.machine.onViolation = (violation) => run.cluster.fail(violation);
    this.machine.onOwner = () => run.counts.owners++;
    this.machine.onFailure = (error) => this.#fail(error, 'store-runs', 'an owner');
    // A thread that is killed in a disk call still unwinds its stack.
    run.world.onUncaught = (process, error) => {
      if (!process.isDead) this.#fail(error, 'store-runs', process.name);
    };
    this.#epoch = this.#newEpoch();
  }

  /** Starts the process of a slot after `afterMs`. */
  start(slot: number, afterMs = 0): void {
    const { world } = this.#run;
    world.at(world.nowUs + 1000 * afterMs, undefined, EVENT_KINDS.client, () => {
      const program = this.machine.start(`member-${slot}`);
      const life: Life = { slot, program, user: undefined, isDone: false };
      this.lives.add(life);
      this.#guard(life, this.#live(life));
    });
  }

  /** Lets each member that is able to run read, with the given chance. */
  look(percent: number): void {
    for (const { user, program } of this.lives) {
      if (user === undefined || user.isLeaving || program.process.isBusy) continue;
      try {
        for (const one of this.#epoch.workloads) if (user.random.chance(percent, 100)) one.look?.(user);
      } catch (error) {
        this.#fail(error, 'fresh-reads', `a read of ${user.name}`);
      }
    }
  }

  /** Notes a fault that lasts for `ms`, and returns the wall time of its end. */
  disturb(what: string, ms = 0): number {
    this.#run.world.note(what);
    const endMs = this.machine.nowMs + ms;
    this.excuses.disturbedMs = Math.max(this.excuses.disturbedMs, endMs);
    return endMs;
  }

  kill(program: Program, restartMs = this.#plan.restartMs()): void {
    this.disturb(`${program.process.name} ends`);
    this.machine.kill(program);
    for (const life of this.lives) if (life.program === program) this.#replace(life, restartMs);
  }

  cutPower(policy: CrashPolicy): void {
    this.disturb('the power fails');
    const workloads = this.#epoch.workloads.filter((one) => one !== this.#durable);
    const disk = this.machine.disk.killClone();
    this.machine.cutPower(policy);
    const survivor = this.#plan.options.durability === 'os' ? undefined : this.machine.disk.killClone();
    this.#ended.push({ workloads, disk, survivor });
    this.#epoch = this.#newEpoch();
    for (const life of this.lives) this.#replace(life, this.#plan.restartMs());
  }

  /** Closes a member in the middle of its calls. Its process then exits, and `onExit` is called. */
  leave(life: Life, onExit?: () => void): void {
    const { user, program, slot } = life;
    program.process.post(0, EVENT_KINDS.client, () => {
      if (user === undefined || user.isLeaving) return;
      this.disturb(`${user.name} closes`);
      const closed = slot < this.#plan.writers ? this.#durable.close(user) : user.db.close();
      user.isLeaving = true;
      this.#guard(life, closed.then(() => this.kill(program)).then(onExit));
    });
  }

  /** True if every slot has a member that has finished its work. */
  get isIdle(): boolean {
    const idle = [...this.lives].filter(({ isDone, user }) => isDone && user?.isLeaving === false);
    return idle.length > this.#plan.writers;
  }

  /** The members that have opened the database for writing. */
  get writers(): { readonly program: Program; readonly user: User }[] {
    return [...this.lives].flatMap(({ slot, program, user }) =>
      user !== undefined && slot < this.#plan.writers ? [{ program, user }] : [],
    );
  }

  /**
   * Runs until `isDone` holds, for at most CALM_MS after the end of the last fault. Freezes of one process add up, so
   * they can outlast the storm by more than that time.
   * @throws (rejects) Violation
   */
  untilAfterFaults(otherwise: string, isDone: () => boolean): Promise<void> {
    const faultsLeftMs = Math.max(0, Math.ceil(this.excuses.disturbedMs - this.machine.nowMs));
    return this.#run.until(otherwise, faultsLeftMs + CALM_MS, isDone);
  }

  /** Ends the work. No further fault may begin. @throws (rejects) Violation */
  async endWork(): Promise<void> {
    this.#isOver = true;
    await this.untilAfterFaults('the members do not finish their calls', () => this.isIdle);
  }

  /** Calls `endWork`, and checks all histories. @throws (rejects) Violation */
  async finish(): Promise<void> {
    const [run, { writers }] = [this.#run, this.#plan];
    await this.endWork();
    await run.until('a watch does not deliver the last change', CALM_MS, () =>
      [...this.lives].every(({ slot }) => slot === writers || this.#epoch.counter.hasDelivered(slot)),
    );
    this.look(100);
    await run.pass(0);
    this.#ended.push({ workloads: this.#epoch.workloads, disk: this.machine.disk.killClone() });
    for (const program of this.machine.programs) this.machine.kill(program);
    for (const { workloads, disk, survivor } of this.#ended) {
      await this.#audit(disk, workloads, 'audit');
      if (survivor !== undefined) await this.#audit(survivor, workloads, 'auditSurvivors');
    }
  }

  async #audit(disk: MemFs, workloads: readonly Workload[], check: 'audit' | 'auditSurvivors'): Promise<void> {
    disk.syncMode = 'microtask';
    const env = withKeyOfDisk(createSimEnv(1, disk, { startJob }));
    const db = await openBytes(env, WORKDIR, this.#plan.options);
    for (const workload of workloads) await workload[check]?.(db);
    await db.close();
  }

  #newEpoch(): Epoch {
    const prefix = `${this.#ended.length}/`;
    const counter = new SharedCounter(prefix);
    const workloads = [
      ...[counter, new MemberRegisters(prefix, this.#run.counts), new Pipelines(prefix)],
      ...[new MemberBank(), new Recorded(prefix), new Locks(prefix, this.#plan.writers)],
      ...[this.#durable, new Bulk(), new DefinedPipelines(this.#ended.length)],
    ];
    return { counter, workloads };
  }

  #replace(life: Life, afterMs: number): void {
    this.lives.delete(life);
    this.start(life.slot, afterMs);
  }

  async #live(life: Life): Promise<void> {
    const { slot, program } = life;
    const { world, counts } = this.#run;
    const { name } = program.process;
    const readOnly = slot === this.#plan.writers;
    const db = await this.#open(program, readOnly);
    const parts = { name, slot, db, clock: program.env.clock, random: world.random(name), counts };
    const user: User = (life.user = { excuses: this.excuses, isLeaving: false, ...parts });
    world.note(`${name} has opened the database`);
    const { counter, workloads } = this.#epoch;
    this.#durable.audit(db);
    // The others must not read older rows than the newcomer has just read.
    for (const workload of workloads) workload.look?.(user);
    this.look(100);
    if (!readOnly) {
      this.#guard(life, counter.watch(user), 'watch');
      await this.#plan.work(user, workloads, () => this.#isOver || user.isLeaving);
    }
    life.isDone = true;
  }

  async #open({ env }: Program, readOnly: boolean): Promise<User['db']> {
    const options = { ...this.#plan.options, multiProcess: true, readOnly };
    for (;;) {
      const beganMs = env.clock.nowMs();
      try {
        return byteDbOf(await openMember(env, WORKDIR, options));
      } catch (error) {
        const isTooEarly = readOnly && hasCode(error, 'NOKV_NOT_FOUND');
        const isSilent = hasCode(error, 'NOKV_TIMEOUT') && this.excuses.silentMs >= beganMs;
        if (!isTooEarly && !isSilent && !isThreadKilled(error)) throw error;
      }
      await env.clock.sleep(20);
    }
  }

  /** Fails the seed if `work` rejects. The reads of a member that is closing may find it closed. */
  #guard(life: Life, work: Promise<unknown>, promise: Guarantee = 'typed-errors'): void {
    const { process } = life.program;
    work.catch((error: unknown) => {
      const isClosed = life.user?.isLeaving === true && isOfClose(error);
      if (!process.isDead && !isClosed) this.#fail(error, promise, process.name);
    });
  }

  #fail(error: unknown, promise: Guarantee, actor: string): void {
    this.#run.cluster.fail(violationOf(error, promise, actor));
  }
}
