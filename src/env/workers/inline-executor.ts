/**
 * Runs background jobs in the calling thread, for databases in memory and for the simulator. A job advances in slices
 * of a few yields, and a policy sets their length and timing. Inputs and results are cloned as they would be for a
 * worker thread.
 */

import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import type { Executor, JobEnv } from '../../base/env.js';
import { ClosedError, errorFromPlain, errorToPlain } from '../../base/errors.js';
import type { StartJob } from './job-channel.js';

/** When a job resumes: after the pending microtasks, in a later event loop turn, or when the test calls `advance`. */
export type Pause = 'microtask' | 'turn' | 'manual';

/** The executor consults this policy before each slice of a job. */
export interface StepPolicy {
  /** How long to wait before the slice. */
  pause(lane: string): Pause;
  /** Yields of the job in the slice, at least 1; Infinity runs it to its end. */
  steps(lane: string): number;
}

/** A job runs to its end in one microtask. */
export const RUN_AT_ONCE: StepPolicy = { pause: () => 'microtask', steps: () => Infinity };

interface Task {
  readonly lane: string;
  readonly job: unknown;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  run: Generator<void, unknown, void> | undefined;
}

/** An Executor without threads. It waits for a turn with `env.clock.nextTurn`. */
export class InlineExecutor implements Executor {
  readonly #startJob: StartJob;
  readonly #env: JobEnv;
  readonly #policy: StepPolicy;
  /** Per lane the running task, then those that wait. */
  readonly #lanes = new Map<string, Task[]>();
  #closed = false;
  #abandoned = false;
  #onIdle: (() => void)[] = [];

  constructor(startJob: StartJob, env: JobEnv, policy: StepPolicy = RUN_AT_ONCE) {
    this.#startJob = startJob;
    this.#env = env;
    this.#policy = policy;
  }

  run(lane: string, job: unknown): Promise<unknown> {
    if (this.#closed) return Promise.reject(new ClosedError('run a background job'));
    return new Promise((resolve, reject) => {
      const task = { lane, job: cloned(job), resolve, reject, run: undefined };
      const tasks = this.#lanes.getOrInsert(lane, []);
      tasks.push(task);
      if (tasks.length === 1) this.#schedule(task);
    });
  }

  /** Jobs that run or wait, by lane, in the order in which lanes were first used. */
  inspect(): { lane: string; jobs: number }[] {
    return [...this.#lanes].map(([lane, tasks]) => ({ lane, jobs: tasks.length }));
  }

  /** Manual policy: moves the lane's running job by up to `steps` yields; false when there is none. */
  advance(lane: string, steps = 1): boolean {
    const task = this.#lanes.get(lane)?.[0];
    if (task === undefined || this.#abandoned) return false;
    this.#slice(task, steps);
    return true;
  }

  /** Simulates the death of the process: no job takes another step, and no promise settles. */
  abandon(): void {
    this.#closed = true;
    this.#abandoned = true;
  }

  /** Jobs that were not yet started are rejected with ClosedError; a manual job must still be advanced. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const tasks of this.#lanes.values()) {
      for (const task of tasks.splice(1)) task.reject(new ClosedError('run a background job'));
    }
    while (!this.#abandoned && this.#isBusy()) {
      await new Promise<void>((resolve) => this.#onIdle.push(resolve));
    }
  }

  #isBusy(): boolean {
    for (const tasks of this.#lanes.values()) if (tasks.length > 0) return true;
    return false;
  }

  #schedule(task: Task): void {
    const pause = this.#policy.pause(task.lane);
    if (pause === 'manual') return;
    const step = (): void => {
      if (this.#abandoned) return;
      this.#slice(task, this.#policy.steps(task.lane));
      if (this.#lanes.get(task.lane)?.[0] === task) this.#schedule(task);
    };
    if (pause === 'microtask') queueMicrotask(step);
    else this.#env.clock.nextTurn().then(step).catch(task.reject);
  }

  #slice(task: Task, steps: number): void {
    try {
      task.run ??= this.#startJob(task.job as never, this.#env);
      for (let i = 0; i < steps; i++) {
        const step = task.run.next();
        if (step.done !== true) continue;
        const result: unknown = cloned(step.value);
        this.#finish(task);
        task.resolve(result);
        return;
      }
    } catch (error) {
      this.#finish(task);
      task.reject(errorFromPlain(errorToPlain(error)));
    }
  }

  #finish(task: Task): void {
    const tasks = this.#lanes.get(task.lane) as Task[];
    tasks.shift();
    const next = tasks[0];
    if (next !== undefined) this.#schedule(next);
    for (const resolve of this.#onIdle.splice(0)) resolve();
  }
}

/**
 * Makes a structured clone. Jest's jsdom environment hides the global function, but a message port clones in the same
 * way.
 */
function cloned(value: unknown): unknown {
  if (typeof structuredClone === 'function') return structuredClone(value);
  const { port1, port2 } = new MessageChannel();
  try {
    port1.postMessage(value);
    return receiveMessageOnPort(port2)?.message;
  } finally {
    port1.close();
  }
}
