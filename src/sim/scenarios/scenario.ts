/**
 * A scenario is a kind of simulated run with a script of its own, such as taking and restoring backups. It uses the same machines,
 * supervisor and faults as the default run of run-seed.ts.
 */
import type { Env } from '../../base/env.js';
import type { Prng } from '../../base/prng.js';
import { Cluster } from '../cluster.js';
import { Counts } from '../counts.js';
import { SeedHooks } from '../hooks.js';
import type { Plan } from '../plan.js';
import type { ClusterProgram, SimOperator } from '../program.js';
import type { SeedOptions, SeedResult } from '../run-seed.js';
import { Violation, violationOf } from '../violation.js';
import type { OperatorHost } from '../workloads/operator.js';
import { Machine } from '../world/machine.js';
import { Trace } from '../world/trace.js';
import { World } from '../world/world.js';

export interface Scenario {
  /** The counters that must not be 0 after a run of many seeds. */
  readonly mustCount: readonly (keyof Counts)[];
  drawPlan(random: Prng, options: SeedOptions): Plan;
  /** @throws Violation */
  run(run: ScenarioRun): Promise<void>;
}

/** A process on a client machine. */
export interface Task<T> {
  /** True once the task has returned. It stays false if its machine dies first. */
  isDone: boolean;
  result: T | undefined;
}

export class ScenarioRun {
  readonly world: World;
  readonly plan: Plan;
  readonly program: ClusterProgram;
  readonly counts = new Counts();
  readonly hooks: SeedHooks;
  /** The cluster of the plan, or the one that has replaced it. Its nodes are not started yet. */
  cluster: Cluster;
  #machines = 0;

  constructor(world: World, plan: Plan, program: ClusterProgram) {
    this.world = world;
    this.plan = plan;
    this.program = program;
    this.hooks = new SeedHooks(plan.knobs, world.random('buggify'));
    world.simulation = this.hooks;
    this.cluster = new Cluster(world, plan, program, this.counts);
  }

  /** Adds a machine to the network of the current cluster. Partitions may cut it off. */
  newMachine(name: string): Machine {
    const { startJob } = this.program;
    const address = `10.0.4.${++this.#machines}`;
    const options = startJob === undefined ? {} : { startJob };
    const machine = new Machine(this.world, this.cluster.net, name, address, options);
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

  /** Starts a workload of admin commands on a machine of its own. */
  startOperator(
    name: string,
    work: (host: OperatorHost, operator: SimOperator) => Promise<void>,
  ): void {
    const { world, cluster, counts, plan, program } = this;
    this.start(this.newMachine(name), async (env) => {
      const operator = program.operate?.(env, cluster.addresses);
      if (operator === undefined) return;
      const host: OperatorHost = {
        ...{ cluster, counts, plan, random: world.random(name) },
        sleep: (ms) => env.clock.sleep(ms),
        note: (text) => world.note(text),
      };
      await work(host, operator);
    });
  }

  /** Runs a process to its end, and returns its result. @throws Violation, also if that takes longer than `ms` */
  async call<T>(
    machine: Machine,
    ms: number,
    work: (env: Env, newEnv: () => Env) => Promise<T>,
  ): Promise<T> {
    const task = this.start(machine, work);
    await this.until(`${machine.name} does not end`, ms, () => task.isDone);
    machine.die({ kind: 'kill' });
    return task.result as T;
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
}

export async function runScenario(
  scenario: Scenario,
  seed: number,
  program: ClusterProgram,
  options: SeedOptions,
): Promise<SeedResult> {
  const world = new World(seed, new Trace(options.onLine));
  const plan = scenario.drawPlan(world.random('plan'), options);
  world.note(JSON.stringify(plan));
  const run = new ScenarioRun(world, plan, program);
  const violation = await scenario.run(run).then(
    () => undefined,
    (error: unknown) => violationOf(error, 'store-runs', 'the run'),
  );
  const { counts, hooks } = run;
  counts.ordered = plan.pdMembers > 0 ? 1 : 0;
  counts.events = world.events;
  counts.simulatedSeconds = Math.round(world.nowUs / 1e6);
  const { trace } = world;
  return {
    ...{ seed, plan, counts, violation },
    ...{ branches: hooks.branches, hash: trace.hash, lines: trace.lines() },
  };
}
