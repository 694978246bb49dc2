/** What the API workloads of one seed share: machines for their clients, the history of the rows, and the pace. */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { Prng } from '../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../client/index.js';
import { RowHistory } from '../check/row-history.js';
import type { Cluster } from '../cluster.js';
import type { Counts } from '../counts.js';
import { isExpected } from '../expected-errors.js';
import { Machine } from '../world/machine.js';
import type { Plan } from '../plan.js';
import { Violation } from '../violation.js';
import type { World } from '../world/world.js';

export interface StageHost {
  readonly world: World;
  readonly plan: Plan;
  readonly cluster: Cluster;
  readonly counts: Counts;
}

/** A client program on a machine of its own. */
export interface Actor {
  readonly name: string;
  readonly env: Env;
  readonly random: Prng;
}

export type Outcome = 'done' | 'none' | 'unknown';

/** A timeout that outlasts every fault, so that the client retries until it has an answer. */
export const PATIENT_MS = 30_000;
/** Stores learn the time from PD with a delay. */
const CLOCK_ERROR_MS = 200;
/** A new leader of PD skips the timestamps that its predecessor had reserved. */
const PD_LEAP_MS = 500;

export class Stage {
  readonly world: World;
  readonly plan: Plan;
  readonly cluster: Cluster;
  readonly counts: Counts;
  readonly rows: RowHistory;
  /** True once the faults have ended. Each workload then makes its final checks. */
  isOver = false;
  #running = 0;
  #machines = 0;
  #rushEndUs = 0;
  #lullEndUs = 0;
  readonly #sleepers = new Set<() => void>();

  constructor({ world, plan, cluster, counts }: StageHost) {
    this.world = world;
    this.plan = plan;
    this.cluster = cluster;
    this.counts = counts;
    this.rows = new RowHistory(
      () => world.nowUs,
      () => this.clockErrorMs * 1000,
    );
  }

  /** The number of actors that have not ended. */
  get running(): number {
    return this.#running;
  }

  /** How far the cluster's time may be from the world's. */
  get clockErrorMs(): number {
    if (this.plan.api?.hasTrueClocks !== true) return Infinity;
    return CLOCK_ERROR_MS + PD_LEAP_MS * this.counts.pdFaults;
  }

  /** True if the safe point follows the present within seconds. */
  get hasShortHistory(): boolean {
    return 'historyMs' in this.plan.knobs;
  }

  /** Runs a program on a new machine. Whatever it throws fails the seed. */
  spawn(name: string, run: (actor: Actor) => Promise<unknown>): void {
    const machine = new Machine(this.world, this.cluster.net, name, `10.0.4.${++this.#machines}`);
    this.cluster.clients.push(machine);
    this.cluster.users.push(machine);
    this.#running++;
    run({ name, env: machine.start().env, random: this.world.random(name) }).then(
      () => this.#running--,
      (error: unknown) => {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        const unexpected = new Violation('typed-errors', `${name} ended with ${text}`);
        this.cluster.fail(error instanceof Violation ? error : unexpected);
      },
    );
  }

  connect(actor: Actor, timeoutMs = this.plan.timeoutMs): Promise<ClusterClient> {
    return this.reach(actor, () =>
      connectWithEnv(actor.env, this.cluster.addresses, { timeoutMs }),
    );
  }

  /** Repeats `open` until a node answers. */
  async reach<T>({ env }: Actor, open: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await open();
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        await env.clock.sleep(100);
      }
    }
  }

  /** Runs calls of a client and returns their outcome. @throws every error that the faults do not explain */
  async attempt(work: () => Promise<unknown>): Promise<Outcome> {
    try {
      await work();
      return this.tally('done');
    } catch (error) {
      if (!isExpected(error)) throw error;
      return this.tally(error.outcome);
    }
  }

  /** Counts the outcome of a call, and returns it. */
  tally(outcome: Outcome): Outcome {
    if (outcome === 'done') this.counts.operations++;
    else if (outcome === 'none') this.counts.failed++;
    else this.counts.unknown++;
    return outcome;
  }

  /** Repeats `work` until it succeeds. The run limits how long that may take. */
  async insist({ env }: Actor, work: () => Promise<unknown>): Promise<void> {
    while ((await this.attempt(work)) !== 'done') await env.clock.sleep(200);
  }

  /** Makes the callers of `pauseUnlessRushed` commit without a pause for `ms`. */
  rush(ms: number): void {
    this.#rushEndUs = this.world.nowUs + ms * 1000;
    for (const wake of [...this.#sleepers]) wake();
  }

  /** Stops the writers for `ms`, so that regions apply no entries. */
  lull(ms: number): void {
    this.#lullEndUs = Math.max(this.#lullEndUs, this.world.nowUs + ms * 1000);
  }

  /** The pause of a writer: `meanMs` on average, and until the end of a lull. */
  async pause({ env, random }: Actor, meanMs: number): Promise<void> {
    await env.clock.sleep(random.below(2 * meanMs));
    while (this.world.nowUs < this.#lullEndUs) {
      await env.clock.sleep((this.#lullEndUs - this.world.nowUs) / 1000 + random.below(meanMs));
    }
  }

  /** Waits like `pause`, but a rush ends the wait after up to `staggerMs`, so that a fault meets commits in all of their steps. */
  async pauseUnlessRushed(actor: Actor, meanMs: number, staggerMs: number): Promise<void> {
    if (this.world.nowUs < this.#rushEndUs) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(wake);
        resolve();
      };
      this.#sleepers.add(wake);
      void this.pause(actor, meanMs).then(wake);
    });
    await actor.env.clock.sleep(actor.random.below(staggerMs));
  }
}
