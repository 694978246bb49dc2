/** What the API workloads of one seed share: the history of the rows, and the pace. */

import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import { RowHistory } from '../check/row-history.js';
import type { Outcome } from '../counts.js';
import { insist, isExpected } from '../retry.js';
import type { Actor, SimRun } from '../run.js';

/** A timeout that outlasts every fault, so that the client retries until it has an answer. */
export const PATIENT_MS = 30_000;
/** Stores learn the time from PD with a delay. */
const CLOCK_ERROR_MS = 200;
/** A new leader of PD skips the timestamps that its predecessor had reserved. */
const PD_LEAP_MS = 500;

export class ApiRun {
  readonly run: SimRun;
  readonly rows: RowHistory;
  /** True once the faults have ended. Each workload then makes its final checks. */
  isOver = false;
  #rushEndUs = 0;
  #lullEndUs = 0;
  readonly #sleepers = new Set<() => void>();

  constructor(run: SimRun) {
    this.run = run;
    this.rows = new RowHistory(
      () => run.world.nowUs,
      () => this.clockErrorMs * 1000,
    );
  }

  /** How far the cluster's time may be from the world's. */
  get clockErrorMs(): number {
    if (this.run.plan.api?.hasTrueClocks !== true) return Infinity;
    return CLOCK_ERROR_MS + PD_LEAP_MS * this.run.counts.pdFaults;
  }

  /** True if the safe point follows the present within seconds. */
  get hasShortHistory(): boolean {
    return 'historyMs' in this.run.plan.knobs;
  }

  /** Connects a client, and retries until a node answers. */
  connect({ env }: Actor, timeoutMs = this.run.plan.timeoutMs): Promise<ClusterClient> {
    return insist(env, () => connectWithEnv(env, this.run.cluster.addresses, { timeoutMs }));
  }

  /** Runs calls of a client and returns their outcome. @throws every error that the faults do not explain */
  async attempt(work: () => Promise<unknown>): Promise<Outcome> {
    try {
      await work();
      return this.run.counts.tally('done');
    } catch (error) {
      if (!isExpected(error)) throw error;
      return this.run.counts.tally(error.outcome);
    }
  }

  /** Repeats `work` until it succeeds. The run limits how long that may take. */
  async insist({ env }: Actor, work: () => Promise<unknown>): Promise<void> {
    while ((await this.attempt(work)) !== 'done') await env.clock.sleep(200);
  }

  /** Makes the callers of `pauseUnlessRushed` commit without a pause for `ms`. */
  rush(ms: number): void {
    this.#rushEndUs = this.run.world.nowUs + ms * 1000;
    for (const wake of [...this.#sleepers]) wake();
  }

  /** Stops the writers for `ms`, so that regions apply no entries. */
  lull(ms: number): void {
    this.#lullEndUs = Math.max(this.#lullEndUs, this.run.world.nowUs + ms * 1000);
  }

  /** The pause of a writer: `meanMs` on average, and until the end of a lull. */
  async pause({ env, random }: Actor, meanMs: number): Promise<void> {
    await env.clock.sleep(random.below(2 * meanMs));
    while (this.run.world.nowUs < this.#lullEndUs) {
      await env.clock.sleep((this.#lullEndUs - this.run.world.nowUs) / 1000 + random.below(meanMs));
    }
  }

  /**
   * Waits like `pause`, but a rush ends the wait after up to `staggerMs`, so that a fault meets commits in all of their
   * steps.
   */
  async pauseUnlessRushed(actor: Actor, meanMs: number, staggerMs: number): Promise<void> {
    if (this.run.world.nowUs < this.#rushEndUs) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(wake);
        resolve();
      };
      this.#sleepers.add(wake);
      void this.pause(actor, meanMs).then(wake);
    });
    await actor.sleep(actor.random.below(staggerMs));
  }
}
