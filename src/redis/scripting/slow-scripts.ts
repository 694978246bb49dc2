/**
 * Handles long-running scripts. A script cannot be suspended, but it can be rolled back. When its time slice is used
 * up, it is therefore aborted, the server briefly serves its sockets, and the script restarts with twice the time, up
 * to a limit. During these pauses clients get BUSY, and SCRIPT KILL, SHUTDOWN and signals are processed.
 */

import type { Clock, Log } from '../../base/env.js';
import type { GatewayConfig } from '../config/config.js';
import { Postponed } from '../postponed.js';
import { RedisError } from '../protocol/reply.js';
import type { LibraryCounts } from './functions/library.js';

/** The length of a pause as a fraction of the preceding run, clamped to the bounds below. */
const PAUSE_SHARE = 0.1;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 1000;
/** The minimum number of runs before a script is given up, so that a single stall of the machine cannot fail it. */
const RUNS_MIN = 3;

const KILLED = new RedisError('ERR Script killed by user with SCRIPT KILL...');
const SHUTTING_DOWN = new RedisError('ERR Script stopped, nothing was written: the server shuts down');

export interface SlowScriptsHost {
  readonly clock: Clock;
  readonly config: GatewayConfig;
}

/**
 * What FUNCTION STATS reports while a function is paused. It cannot read the store, because the function may hold up
 * later commands.
 */
export interface SlowCall {
  readonly name: string;
  readonly args: readonly Buffer[];
  readonly counts: LibraryCounts;
}

/** The state of a command closure whose scripts were stopped at least once. */
export class SlowRun extends Postponed {
  runs = 0;
  spentMs = 0;
  /** If set, the closure fails with this error instead of running again. */
  verdict: RedisError | undefined;
  readonly #all: SlowScripts;

  /**
   * `budgetMs` is the time slice of the run that was stopped and, after `wait`, that of the next run. Only a function
   * has a `call`.
   */
  constructor(
    all: SlowScripts,
    readonly sha: string,
    public budgetMs: number,
    readonly call: SlowCall | undefined,
  ) {
    super();
    this.#all = all;
  }

  wait(): Promise<void> {
    return this.#all.pause(this);
  }
}

export class SlowScripts {
  /** True if any script is paused. */
  isPaused = false;
  readonly #host: SlowScriptsHost;
  readonly #log: Log;
  /** The paused runs, each with the function that ends its pause. */
  readonly #paused = new Map<SlowRun, () => void>();
  #isClosed = false;

  constructor(host: SlowScriptsHost, log: Log) {
    this.#host = host;
    this.#log = log;
  }

  get firstBudgetMs(): number {
    const { busyMs, scriptMsMax } = this.#host.config;
    return busyMs > 0 ? Math.min(busyMs, scriptMsMax) : scriptMsMax;
  }

  /** True if a paused script has run for at least busy-reply-threshold. */
  get isBusy(): boolean {
    const { busyMs } = this.#host.config;
    return busyMs > 0 && [...this.#paused.keys()].some(({ spentMs }) => spentMs >= busyMs);
  }

  get pausedRuns(): SlowRun[] {
    return [...this.#paused.keys()];
  }

  isPausedFor(client: object): boolean {
    return this.isPaused && [...this.#paused.keys()].some(({ caller }) => caller === client);
  }

  async pause(run: SlowRun): Promise<void> {
    if (this.#isClosed) {
      run.verdict = SHUTTING_DOWN;
      return;
    }
    const pauseMs = Math.min(Math.max(PAUSE_SHARE * run.budgetMs, PAUSE_MS_MIN), PAUSE_MS_MAX);
    this.#planNext(run);
    await new Promise<void>((resolve) => {
      this.#paused.set(run, resolve);
      this.isPaused = true;
      void this.#host.clock.sleep(pauseMs).then(resolve);
    });
    this.#paused.delete(run);
    this.isPaused = this.#paused.size > 0;
  }

  #planNext(run: SlowRun): void {
    const { scriptMsMax } = this.#host.config;
    if (run.runs++ === 0) this.#log.write('warn', 'redis_slow_script', { sha: run.sha, ms: run.budgetMs });
    run.spentMs += run.budgetMs;
    if (run.budgetMs >= scriptMsMax && run.runs >= RUNS_MIN) {
      run.verdict = new RedisError(
        `ERR Script stopped, nothing was written: it takes more than ${scriptMsMax} ms (nokv-script-time-limit)`,
      );
    }
    run.budgetMs = Math.min(2 * run.budgetMs, scriptMsMax);
  }

  /** Ends runs that are in a pause. */
  kill(runs: readonly SlowRun[], verdict = KILLED): void {
    for (const run of runs) {
      run.verdict = verdict;
      this.#paused.get(run)?.();
      this.#paused.delete(run);
    }
    this.isPaused = this.#paused.size > 0;
  }

  /** No script starts again from now on. */
  close(): void {
    this.#isClosed = true;
    this.kill(this.pausedRuns, SHUTTING_DOWN);
  }
}
