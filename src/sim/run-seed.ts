/**
 * Runs one seed. A cluster starts, and clients use it while faults strike. After the faults end, the cluster must recover.
 * Finally the history and the disks are checked.
 */
import { fitToApi } from './api/api-plan.js';
import { type ApiRun, startApi } from './api/api-run.js';
import { Cluster, type Store } from './cluster.js';
import { CommitStorm } from './faults/commit-storm.js';
import { DiskStorm } from './faults/disk-storm.js';
import { shortfallOf } from './check/redundancy.js';
import { CorruptionStorm } from './faults/corruption-storm.js';
import { Counts } from './counts.js';
import { type BranchCounts, SeedHooks } from './hooks.js';
import { Machine } from './world/machine.js';
import { maybeRunLastingFault } from './faults/lasting-faults.js';
import { runMembershipDrill } from './faults/membership-drills.js';
import { MembershipWatch } from './check/membership-watch.js';
import { Migration, type MigrationHost } from './workloads/migration.js';
import { Operator, type OperatorHost } from './workloads/operator.js';
import {
  CLIENT_KINDS,
  drawPlan,
  type FaultKind,
  type Plan,
  replicasOf,
  USUAL_TIMEOUT_MS,
} from './plan.js';
import type { ClusterProgram, SimOperator, SimSurvey } from './program.js';
import { mergeRegions, splitRegions } from './workloads/splitter.js';
import { Storm } from './faults/storm.js';
import { Trace } from './world/trace.js';
import { Users } from './workloads/users.js';
import { Violation, violationOf } from './violation.js';
import { SimUser } from './workloads/workload.js';
import { World } from './world/world.js';

export interface SeedOptions {
  /** The fault kinds that may be injected. */
  readonly faults: readonly FaultKind[];
  /** The duration of the faults in simulated time. */
  readonly stormMs: number;
  readonly onLine?: ((line: string) => void) | undefined;
}

export interface SeedResult {
  readonly seed: number;
  readonly plan: Plan;
  readonly counts: Counts;
  readonly branches: Readonly<BranchCounts>;
  /** A hash of every event, disk call and byte sent. */
  readonly hash: string;
  readonly violation: Violation | undefined;
  /** The last lines of the trace. */
  readonly lines: readonly string[];
}

/** A new or healed cluster must be available within this time. */
const READY_MS_MAX = 60_000;
/** The membership must be repaired within this time. On lossy links leaders change often, and most changes take several attempts. */
const WHOLE_MS_MAX = 1_200_000;
/** Without faults, the cluster must restore its redundancy within this time. */
const REPAIR_MS_MAX = 120_000;
const SURVEY_MS = 500;
/** A call of unknown outcome can no longer take effect after this time. */
const QUIET_MS = 3000;

export async function runSeed(
  seed: number,
  program: ClusterProgram,
  options: SeedOptions,
): Promise<SeedResult> {
  const world = new World(seed, new Trace(options.onLine));
  const canOperate = program.operate !== undefined;
  const canMigrate = canOperate && program.migration !== undefined;
  const faults = options.faults.filter(
    (kind) =>
      (kind !== 'members' || canOperate) &&
      (kind !== 'migrate' || canMigrate) &&
      (!CLIENT_KINDS.includes(kind) || program.hasApi === true) &&
      (kind !== 'pd' || program.runPd !== undefined),
  );
  const drawn = drawPlan(world.random('plan'), faults, options.stormMs);
  const plan = fitToApi(drawn, world.random('api plan'), faults.includes('pd'));
  world.note(JSON.stringify(plan));
  const run = new SeedRun(world, plan, program);
  let violation: Violation | undefined;
  try {
    await run.run();
    await runMembershipDrill(world, program, faults);
    await maybeRunLastingFault(world, program, faults, run.counts);
  } catch (error) {
    violation = violationOf(error, 'store-runs', 'the run');
  }
  run.counts.ordered = plan.pdMembers > 0 ? 1 : 0;
  run.counts.apiSeeds = plan.api === undefined ? 0 : 1;
  run.counts.knobSeeds = plan.timeoutMs === USUAL_TIMEOUT_MS ? 0 : 1;
  run.counts.events = world.events;
  run.counts.simulatedSeconds = Math.round(world.nowUs / 1e6);
  const { hash } = world.trace;
  const { counts, hooks } = run;
  return {
    seed,
    plan,
    counts,
    branches: hooks.branches,
    hash,
    violation,
    lines: world.trace.lines(),
  };
}

class SeedRun {
  readonly counts = new Counts();
  readonly hooks: SeedHooks;
  readonly #world: World;
  readonly #plan: Plan;
  readonly #program: ClusterProgram;
  readonly #cluster: Cluster;
  readonly #users: Users;

  constructor(world: World, plan: Plan, program: ClusterProgram) {
    this.hooks = new SeedHooks(plan.knobs, world.random('buggify'));
    world.simulation = this.hooks;
    this.#world = world;
    this.#plan = plan;
    const watch = new MembershipWatch((violation) => this.#cluster.fail(violation));
    this.#program = watch.around(program);
    this.#cluster = new Cluster(world, plan, this.#program, this.counts);
    const { counts } = this;
    this.#users = new Users({ world, plan, program, cluster: this.#cluster, counts });
  }

  /** @throws Violation */
  async run(): Promise<void> {
    const { stormMs } = this.#plan;
    await this.#beginCluster();
    const storm = new Storm(this.#world, this.#cluster, this.#plan, this.counts);
    let isOver = false;
    const users = this.#users.beginAll(() => isOver);
    const api = this.#beginApi();
    const running = (): number => users() + (api?.running() ?? 0);
    storm.begin();
    this.hooks.buggifyPercent = this.#plan.buggifyPercent;
    this.hooks.maySplit = this.#plan.knobs.splitCheckMs !== undefined;
    const isCommitStormGone = this.#beginCommitStorm(api, () => isOver);
    const isOperatorGone = this.#beginOperator(() => isOver);
    const isSplitterGone = this.#beginSplitter(() => isOver);
    const isMergerGone = this.#beginMerger(() => isOver);
    const isDiskStormGone = this.#beginDiskStorm(() => isOver);
    const corrupted = this.#beginCorruption(() => isOver);
    await this.#pass(stormMs);
    isOver = true;
    storm.end();
    api?.end();
    this.hooks.buggifyPercent = 0;
    this.hooks.maySplit = false;
    await this.#pass(QUIET_MS);
    this.#cluster.startAll();
    await this.#pass(READY_MS_MAX, () => isSplitterGone() && isMergerGone() && isCommitStormGone());
    await this.#pass(READY_MS_MAX, isDiskStormGone);
    await this.#pass(WHOLE_MS_MAX, isOperatorGone);
    if (!isOperatorGone()) throw new Violation('progress', 'the members do not become whole again');
    await this.#mustWork('the cluster without faults');
    await this.#mustEnd(running);
    api?.startCalm();
    await this.#mustEnd(running);
    if (this.#isSplit) await this.#mustEndTransactions();
    if (corrupted !== undefined) await this.#mustRepair(corrupted);
    await this.#mustBeRedundant();
    this.counts.undecided = this.#users.history.check();
    await this.#cluster.compareReplicas();
    this.#users.transactions?.check(this.#cluster.written, this.#plan.isSerializable);
  }

  /** @throws Violation */
  async #mustEnd(running: () => number): Promise<void> {
    await this.#pass(READY_MS_MAX, () => running() === 0);
    if (running() > 0) throw new Violation('progress', `${running()} calls of clients never ended`);
  }

  #beginApi(): ApiRun | undefined {
    if (this.#plan.api === undefined) return undefined;
    const [world, plan, cluster] = [this.#world, this.#plan, this.#cluster];
    return startApi({ world, plan, cluster, counts: this.counts });
  }

  /** Returns a function that says whether the last of its faults has ended. */
  #beginCommitStorm(api: ApiRun | undefined, isOver: () => boolean): () => boolean {
    if (this.#plan.commitFaults.length === 0) return () => true;
    return this.#beginActor('commit-storm', '10.0.2.20', (host, program) =>
      new CommitStorm(host, program, this.hooks, (ms) => api?.rush(ms)).run(isOver),
    );
  }

  /** Returns a function that says whether the last of its faults has ended. */
  #beginDiskStorm(isOver: () => boolean): () => boolean {
    if (!this.#plan.hasOldImages || this.#plan.hasOperator) return () => true;
    return this.#beginActor('disk-storm', '10.0.2.21', (host, program) =>
      new DiskStorm(host, program).run(isOver),
    );
  }

  /** Checks that every region gets all its replicas back without an operator, and that no other replica stays. @throws Violation */
  async #mustBeRedundant(): Promise<void> {
    if (this.#program.operate === undefined) return;
    if (!this.#plan.hasOperator) this.#cluster.rejoinLost();
    let shortfall = 'no store answers';
    const isDone = this.#beginActor('surveyor', '10.0.2.22', async ({ sleep }, operator) => {
      for (;;) {
        const judge = (survey: SimSurvey | undefined): string =>
          shortfallOf(survey, replicasOf(this.#plan));
        shortfall = await operator.survey().then(judge, String);
        if (shortfall === '') return;
        await sleep(SURVEY_MS);
      }
    });
    await this.#pass(REPAIR_MS_MAX, isDone);
    if (!isDone()) throw new Violation('progress', `the cluster is not repaired: ${shortfall}`);
  }

  /** Returns the store whose files get corrupt, if there is one. */
  #beginCorruption(isOver: () => boolean): Store | undefined {
    if (!this.#plan.hasCorruption) return undefined;
    const storm = new CorruptionStorm(this.#world, this.#cluster, this.counts);
    storm.run(isOver);
    return storm.store;
  }

  /** Checks that the store finds and repairs all corruption by itself. @throws Violation */
  async #mustRepair({ machine }: Store): Promise<void> {
    for (let ms = 0; ; ms += 1000) {
      const disk = machine.disk.killClone();
      disk.syncMode = 'microtask';
      const found = (await this.#program.findCorruption?.(disk)) ?? '';
      if (found === '') return;
      if (ms >= READY_MS_MAX)
        throw new Violation('progress', `${machine.name} is not repaired: ${found}`);
      await this.#pass(1000);
    }
  }

  get #isSplit(): boolean {
    return this.#plan.pdMembers > 0;
  }

  /** Checks that the bank's total is intact and that no lock remains, even from clients that died. @throws Violation */
  async #mustEndTransactions(): Promise<void> {
    await this.#mustGoWell('transactions without faults', (user) => user.checkTransactions());
    const { findLocks } = this.#program;
    const machine = new Machine(this.#world, this.#cluster.net, 'inspector', '10.0.2.2');
    const { env } = machine.start();
    let found: string | undefined;
    const look = async (): Promise<void> => {
      while (found !== '') {
        found = await findLocks?.(env, this.#cluster.addresses).catch(String);
        await env.clock.sleep(1000);
      }
    };
    void look();
    await this.#pass(READY_MS_MAX, () => found === '');
    if (found !== '') throw new Violation('progress', `locks stay: ${found}`);
  }

  /** @throws Violation */
  async #beginCluster(): Promise<void> {
    const { migration } = this.#program;
    if (this.#plan.isMigrated && migration !== undefined) {
      this.#cluster.kept = await new Migration(this.#migrationHost(), migration).run();
      this.#cluster.settle();
      // In this case faults start before any client has used the cluster.
      this.#cluster.startAll();
      return;
    }
    this.#cluster.startAll();
    await this.#mustWork('a new cluster');
    this.#cluster.settle();
  }

  #migrationHost(): MigrationHost {
    const [store] = this.#cluster.stores as [Store];
    const { keys } = this.#plan;
    const pass = (isDone: () => boolean): Promise<void> => this.#pass(READY_MS_MAX, isDone);
    return {
      machine: store.machine,
      address: this.#cluster.addressOf(store),
      keys,
      program: this.#program,
      counts: this.counts,
      random: this.#world.random('migration'),
      note: (text) => {
        this.#world.note(text);
      },
      pass,
      begin: async (database) => {
        for (let i = 0; i < keys; i++) {
          const call = { kind: 'set', value: await database.get(`k${i}`) } as const;
          this.#users.history.begin('database', `k${i}`, call).done(call);
        }
      },
      use: async (database) => {
        const random = this.#world.random('user database');
        await new SimUser(
          'database',
          database,
          this.#users.workload(
            () => Promise.resolve(),
            () => false,
          ),
          random,
        ).check();
      },
      fail: (violation) => {
        this.#cluster.fail(violation);
      },
      mustWork: (what) => this.#mustWork(what),
    };
  }

  /** Advances simulated time. @throws Violation if one occurred meanwhile */
  async #pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    await this.#world.run(ms, () => this.#cluster.violation !== undefined || isDone());
    if (this.#cluster.violation !== undefined) throw this.#cluster.violation;
  }

  /** Checks that every key can be written and read. */
  #mustWork(what: string): Promise<void> {
    return this.#mustGoWell(what, (user) => user.check());
  }

  async #mustGoWell(what: string, check: (user: SimUser) => Promise<boolean>): Promise<void> {
    const endUs = this.#world.nowUs + READY_MS_MAX * 1000;
    let works: boolean | undefined;
    this.#users.begin(
      () => this.#world.nowUs > endUs,
      async (user) => {
        works = user !== undefined && (await check(user));
      },
      USUAL_TIMEOUT_MS,
    );
    await this.#pass(2 * READY_MS_MAX, () => works !== undefined);
    if (works !== true) {
      throw new Violation('progress', `${what} takes no calls for ${READY_MS_MAX / 1000} s`);
    }
    this.#world.note(`${what} works`);
  }

  /** Starts the operator. Returns a function that says whether it has finished. */
  #beginOperator(isOver: () => boolean): () => boolean {
    if (!this.#plan.hasOperator) return () => true;
    return this.#beginActor('operator', '10.0.2.1', (host, program) =>
      new Operator(host, program).run(isOver),
    );
  }

  /** Starts the workload that splits regions. Returns a function that says whether it has finished. */
  #beginSplitter(isOver: () => boolean): () => boolean {
    if (this.#plan.splitEveryMs === 0) return () => true;
    return this.#beginActor('splitter', '10.0.2.3', (host, program) =>
      splitRegions(host, program, isOver),
    );
  }

  /** Starts the workload that merges regions. Returns a function that says whether it has finished. */
  #beginMerger(isOver: () => boolean): () => boolean {
    if (this.#plan.splitEveryMs === 0) return () => true;
    return this.#beginActor('merger', '10.0.2.4', (host, program) =>
      mergeRegions(host, program, isOver),
    );
  }

  #beginActor(
    name: string,
    address: string,
    run: (host: OperatorHost, program: SimOperator) => Promise<void>,
  ): () => boolean {
    const { operate } = this.#program;
    if (operate === undefined) return () => true;
    const machine = new Machine(this.#world, this.#cluster.net, name, address);
    this.#cluster.clients.push(machine);
    const { env } = machine.start();
    const host: OperatorHost = {
      cluster: this.#cluster,
      counts: this.counts,
      random: this.#world.random(name),
      plan: this.#plan,
      sleep: (ms) => env.clock.sleep(ms),
      note: (text) => {
        this.#world.note(text);
      },
    };
    let isGone = false;
    run(host, operate(env, this.#cluster.addresses)).then(
      () => {
        isGone = true;
      },
      (error: unknown) => {
        this.#cluster.fail(violationOf(error, 'typed-errors', `the ${name}`));
      },
    );
    return () => isGone;
  }
}
