/**
 * Worker threads for the jobs of one lane of all databases of a process. A thread has 10 MB and takes tens of
 * milliseconds to start, so that it is made when there is a job for it, takes the next one of any database, and ends
 * when it had none for a while. There are as many as the machine has cores, at least two; jobs beyond that wait, first
 * come first served.
 *
 * A thread has one job at a time: when it dies it takes exactly one along. An idle thread does not keep the process
 * alive, a running job does.
 */

import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import type { Log, Timer } from '../../base/env.js';
import { errorFromPlain, NokvError } from '../../base/errors.js';
import { NodeClock } from '../node-clock.js';
import type { JobLogLine, JobReply, JobRequest } from './job-channel.js';

/** How long an idle thread stays. */
const IDLE_MS = 10_000;
const THREADS_MIN = 2;

/** A job with the callbacks that receive its result. */
export interface Task {
  readonly job: unknown;
  readonly log: Log;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class JobThreads {
  readonly #lane: string;
  readonly #startWorker: () => Worker;
  readonly #threadsMax: number = Math.max(THREADS_MIN, availableParallelism());
  readonly #waiting: Task[] = [];
  readonly #idle: JobThread[] = [];
  /** Threads there are, idle or not. */
  #count = 0;

  /** `lane` is used in error messages. */
  constructor(lane: string, startWorker: () => Worker) {
    this.#lane = lane;
    this.#startWorker = startWorker;
  }

  run(task: Task): void {
    this.#waiting.push(task);
    this.#startNext();
  }

  /** Withdraws a task without calling its callbacks. Returns false if the task has already started. */
  withdraw(task: Task): boolean {
    const at = this.#waiting.indexOf(task);
    if (at >= 0) this.#waiting.splice(at, 1);
    return at >= 0;
  }

  #startNext(): void {
    while (this.#waiting.length > 0 && (this.#idle.length > 0 || this.#count < this.#threadsMax)) {
      const task = this.#waiting.shift() as Task;
      try {
        // Reuse the most recently used thread, so that the others can time out.
        const thread = this.#idle.pop() ?? this.#newThread();
        thread.start(task);
      } catch (error) {
        // The worker file is missing, or no thread could be created.
        task.reject(error);
      }
    }
  }

  #newThread(): JobThread {
    const thread = new JobThread(this.#lane, this.#startWorker(), {
      onIdle: () => {
        this.#idle.push(thread);
        this.#startNext();
      },
      onEnd: () => {
        const at = this.#idle.indexOf(thread);
        if (at >= 0) this.#idle.splice(at, 1);
        this.#count--;
        this.#startNext();
      },
    });
    this.#count++;
    return thread;
  }
}

interface ThreadEvents {
  /** Called when the thread is ready for another task. */
  readonly onIdle: () => void;
  /** Called once, when the thread accepts no more tasks. */
  readonly onEnd: () => void;
}

class JobThread {
  readonly #lane: string;
  readonly #worker: Worker;
  readonly #events: ThreadEvents;
  #task: Task | undefined = undefined;
  #idleTimer: Timer | undefined = undefined;
  #failure: unknown = undefined;
  #isOver = false;

  constructor(lane: string, worker: Worker, events: ThreadEvents) {
    this.#lane = lane;
    this.#worker = worker;
    this.#events = events;
    worker.unref();
    worker.on('message', (message: JobReply | JobLogLine) => this.#onMessage(message));
    worker.on('error', (error) => (this.#failure = error));
    worker.on('messageerror', (error) => {
      this.#failure = error;
      this.#terminate();
    });
    worker.on('exit', (exitCode) => this.#onExit(exitCode));
  }

  /** Requires that it is idle. A job that cannot be cloned is rejected at once. */
  start(task: Task): void {
    this.#idleTimer?.cancel();
    const request: JobRequest = { job: task.job };
    try {
      this.#worker.postMessage(request);
    } catch (error) {
      this.#rest();
      task.reject(error);
      return;
    }
    this.#worker.ref();
    this.#task = task;
  }

  #onMessage(message: JobReply | JobLogLine): void {
    const task = this.#task;
    if (task === undefined) return;
    if (message.kind === 'log') {
      task.log.write(message.level, message.event, message.fields);
      return;
    }
    this.#task = undefined;
    this.#worker.unref();
    // The thread becomes idle first, because the callbacks submit the lane's next job. That job would otherwise start
    // another thread.
    this.#rest();
    if (message.kind === 'result') task.resolve(message.result);
    else task.reject(errorFromPlain(message.error));
  }

  #rest(): void {
    this.#idleTimer = new NodeClock().setTimer(IDLE_MS, () => {
      this.#end();
      this.#terminate();
    });
    this.#events.onIdle();
  }

  /** Node reports an uncaught exception by 'error' first, then by 'exit'. */
  #onExit(exitCode: number): void {
    this.#idleTimer?.cancel();
    const task = this.#task;
    this.#task = undefined;
    task?.reject(
      new NokvError('NOKV_IO', 'Cannot finish a background job: its worker thread stopped', {
        hint: 'See the cause; the job is started again by the next attempt',
        outcome: 'unknown',
        retryable: true,
        details: { op: 'job', lane: this.#lane, exitCode },
        ...(this.#failure === undefined ? {} : { cause: this.#failure }),
      }),
    );
    this.#end();
  }

  #end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#events.onEnd();
  }

  /** 'exit' follows, also when this fails. */
  #terminate(): void {
    this.#worker.terminate().catch(() => undefined);
  }
}
