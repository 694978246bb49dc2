/**
 * The clients of the scenario `locks`: contenders that acquire locks in every way that the API offers, and an observer.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { type ClusterClient, type ClusterTransaction, connectWithEnv } from '../../../../library/client/index.js';
import type { Leadership, Lock } from '../../../../library/locks/types.js';
import { pick } from '../../pick.js';
import { isExpected, retryOn } from '../../retry.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import type { Machine } from '../../world/machine.js';
import type { FencingHistory } from './fencing-history.js';

/** A lock, the rows that it guards (one for each contender), and the history of both. */
export interface Resource {
  readonly name: string;
  readonly keys: readonly string[];
  readonly history: FencingHistory;
}

type SimLock = Lock<ClusterTransaction> | Leadership<ClusterTransaction>;

const GAVE_UP = new Error('the contender has waited long enough');
const PAUSE_MS = 200;
/** The first contender runs this many loops on one client, so that calls wait in its line. */
const LOOPS_OF_FIRST = 3;

const { attempt, insist } = retryOn(
  (error) => isExpected(error) || hasCode(error, 'NOKV_LOCK_LOST') || error === GAVE_UP,
  50,
);

const connect = ({ cluster, plan }: SimRun, env: Env): Promise<ClusterClient> =>
  insist(env, () => connectWithEnv(env, cluster.addresses, { timeoutMs: plan.timeoutMs }));

export class LockClient {
  readonly machine: Machine;
  /** Set when the faults are over. The contender then waits for every lock, and no longer pauses itself. */
  isCalm = false;
  /** True once a guarded transaction that began after the faults has committed. */
  hasRecovered = false;
  readonly #run: SimRun;
  readonly #index: number;
  readonly #resources: readonly Resource[];
  readonly #random: Prng;
  readonly #ttlMs: number;

  constructor(run: SimRun, index: number, resources: readonly Resource[]) {
    this.machine = run.newMachine(`contender-${index}`);
    this.#run = run;
    this.#index = index;
    this.#resources = resources;
    this.#random = run.world.random(`contender ${index}`);
    this.#ttlMs = pick(this.#random, 500, 1000, 2000);
  }

  /** Starts a process that contends for locks until it is killed. */
  start(): void {
    this.#run.start(this.machine, async (env) => {
      const client = await connect(this.#run, env);
      const length = this.#index === 0 ? LOOPS_OF_FIRST : 1;
      await Promise.all(Array.from({ length }, () => this.#contend(env, client)));
    });
  }

  async #contend(env: Env, client: ClusterClient): Promise<never> {
    for (;;) {
      await attempt(env, () => this.#useLock(env, client, pick(this.#random, ...this.#resources)));
      await env.clock.sleep(this.#random.below(PAUSE_MS));
    }
  }

  async #useLock(env: Env, client: ClusterClient, resource: Resource): Promise<void> {
    const { history, keys, name } = resource;
    const { counts, world } = this.#run;
    const highestBefore = history.highestToken;
    const lock = await this.#acquire(env, client, name);
    if (lock === undefined) return;
    world.note(`${this.machine.name} holds ${name} with token ${lock.token}`);
    history.acquired(lock, highestBefore);
    counts.locks++;
    try {
      if ('proclaim' in lock) await attempt(env, () => lock.proclaim(String(lock.token)));
      const values = await client.getMany(keys);
      history.read(
        lock.token,
        values.map((value) => Number(Buffer.from(value ?? []).toString())),
      );
      for (let left = 1 + this.#random.below(3); left > 0; left--) await this.#write(env, lock, resource);
      // Some holders outlast their first lease.
      if (this.#random.chance(1, 10)) await env.clock.sleep(1.2 * this.#ttlMs);
    } finally {
      if (!lock.isHeld) counts.lostLocks++;
      await lock.unlock();
    }
  }

  async #acquire(env: Env, client: ClusterClient, name: string): Promise<SimLock | undefined> {
    // A short lease may be too short for a commit on a slow network.
    if (this.isCalm) return client.lock(name);
    const options = { ttlMs: this.#ttlMs };
    const way = pick(this.#random, 'wait', 'try', 'give up', 'campaign');
    if (way === 'wait') return client.lock(name, options);
    if (way === 'try') return client.tryLock(name, options);
    if (way === 'campaign') return client.election(name).campaign('elected', options);
    const controller = new AbortController();
    env.clock.setTimer(this.#random.below(pick(this.#random, 20, 1000)), () => controller.abort(GAVE_UP));
    return client.lock(name, { signal: controller.signal, ...options });
  }

  async #write(env: Env, lock: SimLock, { history, keys }: Resource): Promise<void> {
    const { isCalm } = this;
    const id = await lock.transaction(async (transaction) => {
      const written = history.beginWrite(lock.token, this.#index);
      transaction.put(keys[this.#index] as string, String(written));
      // The process pauses after its last check of the lease, as in a long garbage collection. Only the fence can stop
      // this commit.
      if (!this.isCalm && this.#random.chance(1, 12)) {
        this.#run.counts.freezes++;
        this.machine.process?.stall((this.#ttlMs + 1000) * 1000);
        await env.clock.sleep(1);
      }
      return written;
    });
    history.committed(id);
    this.#run.counts.transactions++;
    this.hasRecovered ||= isCalm;
  }
}

/**
 * Observes an election until the process is killed. Leaders must appear in the order of their tokens, each with its own
 * value.
 */
export async function observeLeaders(run: SimRun, env: Env, name: string): Promise<void> {
  const election = (await connect(run, env)).election(name);
  let lastToken = 0;
  await insist(env, async () => {
    for await (const leader of election.observe()) {
      if (leader === undefined) continue;
      const { token, value } = leader;
      if (token < lastToken || !['', 'elected', String(token)].includes(value)) {
        const what = `the observer of ${name} sees token ${token} with "${value}" after token ${lastToken}`;
        throw new Violation('mutual-exclusion', what);
      }
      lastToken = token;
      run.counts.changes++;
    }
  });
}
