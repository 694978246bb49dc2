/**
 * The processes of an application with an embedded database: one that opens it alone, or two with `multiProcess`. The
 * script of a scenario makes one call at a time in them, and a fault may end the process before any change of the disk.
 */

import { removeDirectorySteps } from '../../../../../backup/restore/restore-directory.js';
import type { Env } from '../../../../../base/env.js';
import { runOffThread } from '../../../../../base/files/sync-steps.js';
import type { Prng } from '../../../../../base/prng.js';
import type { OpenOptions } from '../../../../../engine/options.js';
import { openFor } from '../../../../../engine/recovery/recovery.js';
import { BackendDb } from '../../../../../library/embedded/backend-db.js';
import { openMember } from '../../../../../library/embedded/member-db.js';
import { byteDbOf } from '../../../../../library/embedded/open-bytes.js';
import type { Db } from '../../../../../library/types/embedded.js';
import { LOSE_UNSYNCED } from '../../../env/mem-crash.js';
import { ENGINE, WORKDIR } from '../../../nodes/workdir.js';
import { pick, sample } from '../../../pick.js';
import type { SimRun, Task } from '../../../run.js';
import { violationOf } from '../../../violation.js';
import { scanRows } from '../../../workloads/values.js';
import { EVENT_KINDS } from '../../../world/event-kind.js';
import { type Program, SharedMachine } from '../../../world/shared-machine.js';
import { STEP_MS_MAX } from '../restores.js';
import { restoreOrChoose } from './audit.js';
import { SlowSyncs } from './slow-syncs.js';
import { Timeline } from './timeline.js';

const MEMBERS = 2;
/** Within this time without a stalled sync, an owner finishes the last request of a member that has died. */
const LAST_REQUEST_MS = 1000;

/** A process that has opened the database. */
export interface Instance {
  readonly program: Program;
  readonly db: Db;
}

export const isAlive = ({ program }: Instance): boolean => !program.process.isDead;

export class Application {
  readonly machine: SharedMachine;
  readonly timeline: Timeline;
  readonly slowSyncs: SlowSyncs;
  /** The option `changeHistoryMs`. An owner keeps 30 seconds in any case. */
  readonly retentionMs: number;
  /** True if the processes use `multiProcess`. It may change only while none runs. */
  isShared: boolean;
  readonly #run: SimRun;
  readonly #random: Prng;
  readonly #options: OpenOptions;
  #instances: Instance[] = [];
  #stepsLeft = Infinity;

  constructor(run: SimRun) {
    const { world, cluster, plan, counts } = run;
    const random = world.random('application');
    this.#run = run;
    this.#random = random;
    const hasReflinks = world.random('reflinks').chance(1, 2);
    this.machine = new SharedMachine(world, cluster.net, 4 * plan.syncUs, { hasReflinks });
    this.machine.stalls = this.slowSyncs = new SlowSyncs(run);
    this.timeline = new Timeline(world.random('writes'), () => this.machine.nowMs);
    this.retentionMs = pick(random, 15_000, 40_000);
    this.isShared = random.chance(1, 3);
    const durability = pick(random, 'os', 'os', 'default');
    this.#options = { ...ENGINE, ...(durability === 'os' ? { durability } : {}), changeHistoryMs: this.retentionMs };
    world.note(JSON.stringify(this.#options));
    this.machine.onViolation = (violation) => cluster.fail(violation);
    this.machine.onOwner = () => counts.owners++;
    this.machine.onStep = (host, what) => this.#onStep(host, what);
    this.machine.onFailure = (error) => cluster.fail(violationOf(error, 'store-runs', 'an owner'));
    // A thread that is killed in a disk call still unwinds its stack.
    world.onUncaught = (process, error) => {
      if (!process.isDead) cluster.fail(violationOf(error, 'store-runs', process.name));
    };
  }

  /** Replaces the dead processes, brings the timeline up to date, and returns a random process. @throws Violation */
  async instance(): Promise<Instance> {
    for (;;) {
      this.#instances = this.#instances.filter(isAlive);
      if (this.#instances.length < (this.isShared ? MEMBERS : 1)) {
        await this.#open();
        continue;
      }
      const instance = pick(this.#random, ...this.#instances);
      if (!this.timeline.isInDoubt) return instance;
      await this.call(instance.program, 'a scan', async ({ clock }) => {
        if (this.isShared) await this.slowSyncs.untilCalmFor(clock, LAST_REQUEST_MS);
        this.timeline.resolve(await scanRows(instance.db.scan()));
      });
    }
  }

  /** Starts `work` in a process. The seed fails if `work` rejects while that process lives. */
  start<T>({ process, env }: Program, what: string, work: (env: Env) => Promise<T>): Task<T> {
    const { world, cluster } = this.#run;
    const task: Task<T> = { isDone: false, result: undefined };
    world.note(`${process.name}: ${what}`);
    process.post(0, EVENT_KINDS.client, () => {
      work(env).then(
        (result) => {
          if (!process.isDead) Object.assign(task, { isDone: true, result });
        },
        (error: unknown) => {
          if (!process.isDead) cluster.fail(violationOf(error, 'typed-errors', what));
        },
      );
    });
    return task;
  }

  /**
   * Returns the result of `work`, or undefined if the process dies first. `meanwhile` runs after a few events. @throws
   * Violation
   */
  async call<T>(
    program: Program,
    what: string,
    work: (env: Env) => Promise<T>,
    meanwhile?: () => Promise<void>,
  ): Promise<T | undefined> {
    const task = this.start(program, what, work);
    const isOver = (): boolean => task.isDone || program.process.isDead;
    if (meanwhile !== undefined) {
      let events = this.#random.below(pick(this.#random, 15, 50));
      await this.#run.pass(STEP_MS_MAX, () => isOver() || events-- === 0);
      await meanwhile();
    }
    await this.#run.until(`${what} does not end`, STEP_MS_MAX, isOver);
    return task.result;
  }

  /** Closes the database in one process, which then exits. @throws Violation */
  async close({ program, db }: Instance): Promise<void> {
    await this.call(program, 'close', () => this.slowSyncs.excusingTimeout(() => db.close()));
    if (!program.process.isDead) this.machine.kill(program);
  }

  /** @throws Violation */
  async closeAll(): Promise<void> {
    for (const instance of sample(this.#random, this.#instances)) await this.close(instance);
  }

  /**
   * Kills all processes, deletes the workdir, and restores it from the target, as a container does on a new
   * disk. @throws Violation
   */
  async replaceWorkdir(at: number | 'latest'): Promise<void> {
    for (const program of this.machine.programs) this.machine.kill(program);
    const program = this.machine.start('restore');
    await this.call(program, `the restore of ${at} in place`, async (env) => {
      await runOffThread(removeDirectorySteps(env.fs, WORKDIR));
      await restoreOrChoose(env, WORKDIR, { at }, this.timeline);
    });
    this.machine.kill(program);
    this.#run.counts.restores++;
  }

  /** Kills `program` or the process of the owner, or cuts the power, as far as the plan allows. */
  crash(program: Program): void {
    const [{ world, plan, counts }, random] = [this.#run, this.#random];
    const kinds = (['kill', 'kill', 'power'] as const).filter((kind) => plan.faults.includes(kind));
    if (kinds.length === 0) return;
    if (pick(random, ...kinds) === 'kill') {
      const victim = pick(random, program, this.machine.host ?? program);
      world.note(`${victim.process.name} is killed`);
      counts.kills++;
      this.machine.kill(victim);
    } else {
      world.note('the power fails');
      counts.powerCuts++;
      // With the default durability, the cut may take no write that a caller, a watch, a backup or the log has got.
      this.timeline.mayHaveForked ||= this.#options.durability === 'os';
      if (this.#options.durability === 'os') this.timeline.notePowerLoss();
      else this.timeline.expectNoLoss();
      this.machine.cutPower(pick(random, LOSE_UNSYNCED, { seed: random.u32(), tearPercent: 30 }));
    }
  }

  /**
   * Runs `work`, and crashes before one of its first `stepsMax` changes of the disk or messages of an owner. @throws
   * Violation
   */
  async crashDuring(stepsMax: number, work: () => Promise<unknown>): Promise<void> {
    this.#stepsLeft = 1 + this.#random.below(stepsMax);
    await work();
    this.#stepsLeft = Infinity;
  }

  #onStep(program: Program, what: string): void {
    if (--this.#stepsLeft !== 0) return;
    this.#run.world.note(`a fault strikes before ${what}`);
    this.crash(program);
  }

  async #open(): Promise<void> {
    const program = this.machine.start(this.isShared ? 'member' : 'program');
    program.env.fs.beforeChange = (what) => this.#onStep(program, what);
    const options = { ...this.#options, multiProcess: this.isShared };
    const db = await this.call(program, 'open', (env) =>
      options.multiProcess
        ? openMember(env, WORKDIR, options)
        : openFor(env, WORKDIR, options, (core) => new BackendDb(env, core.workdir, core.options, core)),
    );
    if (db !== undefined) this.#instances.push({ program, db: byteDbOf(db) });
  }
}
