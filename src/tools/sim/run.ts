/**
 * Runs one seed of a scenario. A scenario draws a plan and runs a script. The script gets a SimRun, which has the
 * cluster of the plan, starts the processes of clients and operators, and advances simulated time.
 */

import type { Env } from '../../base/env.js';
import type { Prng } from '../../base/prng.js';
import { startJob } from '../../engine/jobs.js';
import { SimAdmin } from './admin.js';
import { Cluster, type ClusterOptions } from './cluster.js';
import { Counts } from './counts.js';
import { type BranchCounts, SeedHooks } from './hooks.js';
import type { FaultKind, Plan } from './plan.js';
import { isNokvError } from './retry.js';
import { Violation, violationOf } from './violation.js';
import { findPlainFile } from './world/encryption.js';
import { Machine } from './world/machine.js';
import { Trace } from './world/trace.js';
import { World } from './world/world.js';

export interface SeedOptions {
  /** The fault kinds that may be injected. */
  readonly faults: readonly FaultKind[];
  /** The duration of the faults in simulated time. */
  readonly stormMs: number;
  /** If true, all workdirs are encrypted. That changes the sizes of files, so a seed gives another run. */
  readonly isEncrypted?: boolean | undefined;
  /** Called with every line of the trace. */
  readonly onLine?: ((line: string) => void) | undefined;
}

export interface SeedResult {
  readonly plan: Plan;
  readonly counts: Counts;
  readonly branches: Readonly<BranchCounts>;
  /** A hash of every event, disk call and byte sent. */
  readonly hash: string;
  readonly violation: Violation | undefined;
  /** The last lines of the trace. */
  readonly lines: readonly string[];
}

export interface Scenario extends Pick<ClusterOptions, 'isWatched' | 'placements'> {
  /**
   * The counters that must not be 0 after many seeds. By default, every kind of fault and every rare branch must occur.
   */
  readonly mustCount?: readonly (keyof Counts)[];
  drawPlan(random: Prng, options: SeedOptions, seed: number): Plan;
  /** @throws Violation */
  run(run: SimRun, options: SeedOptions): Promise<void>;
}

/** A process on a client machine. */
export interface Task<T = unknown> {
  /** True once the task has returned. It stays false if its machine dies first. */
  isDone: boolean;
  result: T | undefined;
}

/** A client or an operator on a machine of its own. */
export interface Actor {
  readonly name: string;
  readonly machine: Machine;
  readonly env: Env;
  readonly random: Prng;
  /** Sleeps on the machine's clock. */
  readonly sleep: (ms: number) => Promise<void>;
}

export type AdminWork = (actor: Actor, admin: SimAdmin) => Promise<void>;

export class SimRun {
  readonly world: World;
  readonly plan: Plan;
  readonly counts = new Counts();
  readonly hooks: SeedHooks;
  /** The cluster of the plan, or the one that has replaced it. Its nodes are not started yet. */
  cluster: Cluster;
  #machines = 0;
  readonly #users = new Map<Machine, Task>();

  constructor(world: World, plan: Plan, options?: ClusterOptions) {
    this.world = world;
    this.plan = plan;
    this.hooks = new SeedHooks(plan.knobs, world.random('buggify'));
    this.cluster = new Cluster(world, plan, this.counts, options);
  }

  /**
   * Adds a machine to the network of the current cluster. Partitions may cut it off. The address selects the delays of
   * its links.
   */
  newMachine(name: string, address = `10.0.4.${++this.#machines}`): Machine {
    const machine = new Machine(this.world, this.cluster.net, name, address, { startJob });
    this.cluster.clients.push(machine);
    return machine;
  }

  /** Starts a process on a machine that runs none. If `work` rejects, the seed fails. */
  start<T>(machine: Machine, work: (env: Env, newEnv: () => Env) => Promise<T>): Task<T> {
    const { env, newEnv, process } = machine.start();
    const task: Task<T> = { isDone: false, result: undefined };
    work(env, newEnv).then(
      (result) => {
        if (!process.isDead) Object.assign(task, { isDone: true, result });
      },
      (error: unknown) => {
        if (!process.isDead) this.cluster.fail(violationOf(error, 'typed-errors', machine.name));
      },
    );
    return task;
  }

  #startActor<T>(machine: Machine, work: (actor: Actor) => Promise<T>): Task<T> {
    const { name } = machine;
    const random = this.world.random(name);
    return this.start(machine, (env) => work({ name, machine, env, random, sleep: (ms) => env.clock.sleep(ms) }));
  }

  /** Starts a client on a new machine. The faults that lose replies are aimed at these clients. */
  startUser<T>(name: string, work: (actor: Actor) => Promise<T>, address?: string): Task<T> {
    const machine = this.newMachine(name, address);
    this.cluster.users.push(machine);
    const task = this.#startActor(machine, work);
    this.#users.set(machine, task);
    return task;
  }

  /** The number of clients of `startUser` that have neither ended nor died. */
  get runningUsers(): number {
    return [...this.#users].filter(([machine, task]) => machine.isRunning && !task.isDone).length;
  }

  /** Starts a workload of admin commands on a new machine. */
  startOperator(name: string, work: AdminWork, address?: string): Task {
    const { addresses, watch } = this.cluster;
    return this.#startActor(this.newMachine(name, address), (actor) =>
      work(actor, new SimAdmin(actor.env, addresses, watch)),
    );
  }

  /** Runs a process to its end, and returns its result. @throws Violation, also if that takes longer than `ms` */
  async call<T>(machine: Machine, ms: number, work: (env: Env, newEnv: () => Env) => Promise<T>): Promise<T> {
    const task = this.start(machine, work);
    await this.until(`${machine.name} does not end`, ms, () => task.isDone);
    machine.die({ kind: 'kill' });
    return task.result as T;
  }

  /**
   * Waits for the calls of a running process, for at most `ms` or until `isOver`. Returns '' if they succeed, and
   * otherwise what went wrong. @throws Violation, also for an error that is no NokvError
   */
  async problemOf(work: Promise<unknown>, ms: number, isOver?: () => boolean): Promise<string> {
    let problem: string | undefined;
    work.then(
      () => (problem = ''),
      (error: unknown) => {
        problem = `a call fails: ${String(error)}`;
        if (!isNokvError(error)) this.cluster.fail(violationOf(error, 'typed-errors', 'a call'));
      },
    );
    await this.pass(ms, () => problem !== undefined || isOver?.() === true);
    return problem ?? 'a call does not end';
  }

  /** Advances simulated time. @throws Violation if one occurred meanwhile */
  async pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    await this.world.run(ms, () => this.cluster.violation !== undefined || isDone());
    if (this.cluster.violation !== undefined) throw this.cluster.violation;
  }

  /** @throws Violation with the message `otherwise` if `isDone` does not become true within `ms` */
  async until(otherwise: string, ms: number, isDone: () => boolean): Promise<void> {
    await this.pass(ms, isDone);
    if (!isDone()) throw new Violation('progress', `${otherwise} within ${ms / 1000} s`);
  }

  /** Kills all nodes and clients. */
  stopAll(): void {
    for (const machine of this.cluster.clients) machine.die({ kind: 'kill' });
    this.cluster.stopAll();
  }
}

export async function runSeed(scenario: Scenario, seed: number, options: SeedOptions): Promise<SeedResult> {
  const trace = new Trace(options.onLine);
  const world = new World(seed, trace);
  world.isEncrypted = options.isEncrypted === true;
  const plan = scenario.drawPlan(world.random('plan'), options, seed);
  world.note(JSON.stringify(plan));
  const run = new SimRun(world, plan, scenario);
  const { counts, hooks } = run;
  world.simulation = hooks;
  const violation = await scenario.run(run, options).then(
    () => (world.isEncrypted ? leakIn(world) : undefined),
    (error: unknown) => violationOf(error, 'store-runs', 'the run'),
  );
  counts.ordered = plan.pdMembers > 0 ? 1 : 0;
  counts.events = world.events;
  counts.simulatedSeconds = Math.round(world.nowUs / 1e6);
  const { hash } = trace;
  return { plan, counts, branches: hooks.branches, hash, violation, lines: trace.lines() };
}

function leakIn({ machines }: World): Violation | undefined {
  const found = machines.map(({ disk }) => findPlainFile(disk)).find((one) => one !== undefined);
  return found === undefined ? undefined : new Violation('encrypted', found);
}
