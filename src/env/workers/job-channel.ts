/**
 * What the main thread and a job worker say to each other, and the worker's side of it. Messages
 * are plain data (structured clone; SharedArrayBuffers are shared).
 *
 *   main -> worker   JobRequest, one at a time
 *   worker -> main   any number of JobLogLine, then one JobReply
 */

import type { JobEnv, Log, LogFields, LogLevel, Timer } from '../../base/env.js';
import { errorToPlain } from '../../base/errors.js';
import type { PlainError } from '../../base/errors.js';
import { isLogged } from '../../base/text/log-line.js';

/** workerData of a job worker. */
export interface JobWorkerData {
  /** Lines below this level are not sent to the main thread. */
  readonly logLevel: LogLevel;
  /**
   * Present if the worker serves the calls of a directory instead of jobs. Its locks name the command, and load an
   * optional package.
   */
  readonly program?: {
    readonly argv: string[];
    readonly holderName: string;
    readonly packagePlaces: readonly (string | undefined)[];
  };
}

export interface JobRequest {
  readonly job: unknown;
}

export interface JobLogLine {
  readonly kind: 'log';
  readonly level: LogLevel;
  readonly event: string;
  readonly fields: LogFields | undefined;
}

export type JobReply =
  | { readonly kind: 'result'; readonly result: unknown }
  | { readonly kind: 'error'; readonly error: PlainError };

/** Starts a job; the generator's return value is the result. engine/jobs.ts `startJob` is the real one. */
export type StartJob = (job: never, env: JobEnv) => Generator<void, unknown, void>;

/** The worker's end of the channel: a MessagePort, as far as it is used. */
export interface JobPort {
  postMessage(message: JobReply | JobLogLine): void;
  postMessage(message: JobReply, moved: ArrayBuffer[]): void;
  on(event: 'message', listener: (request: JobRequest) => void): unknown;
}

/** How a worker treats the memory of its jobs. */
export interface JobMemoryRules {
  collectGarbage(abandonedBytes?: number): void;
  /** Returns the bytes of shared memory that only a collection in this thread can free after the job. */
  abandonedBytesOf?(job: never): number;
  /** True if the job is short, and many more of its kind usually follow. */
  isOfSeries(job: never): boolean;
  /** True if `buffersToMove` may return buffers for the job. */
  movesBuffers?(job: never): boolean;
  /** Returns the buffers of a result that the job has given up. They move to the main thread without a copy. */
  buffersToMove(job: never, result: never): ArrayBuffer[];
}

const NO_RULES: JobMemoryRules = {
  collectGarbage: () => undefined,
  isOfSeries: () => false,
  buffersToMove: () => [],
};

/** The steps between two calls of `collectGarbage`, counted across jobs: some megabytes of input. */
const STEPS_PER_COLLECTION = 100;
/** A series of jobs has ended after this time without a job. */
const SERIES_GAP_MS = 2000;

/**
 * Runs every job that arrives, each to its end. The port keeps the thread alive.
 *
 * Garbage is collected now and then during the jobs, and after each job or series of jobs. A collection between two
 * jobs finds no instance of their classes, so V8 discards the hidden classes and all code that was optimized for them.
 * That would make each job of a series about six times slower. Only flushes keep spare instances (flush-job.ts).
 */
export function serveJobs(port: JobPort, startJob: StartJob, env: JobEnv, rules = NO_RULES): void {
  let steps = 0;
  let seriesEnd: Timer | undefined;
  const onStep = (): void => {
    if (++steps % STEPS_PER_COLLECTION === 0) rules.collectGarbage();
  };
  port.on('message', (request) => {
    const job = request.job as never;
    seriesEnd?.cancel();
    if (rules.movesBuffers?.(job) === true) expectMovedBuffers();
    const reply = runJob(job, startJob, env, onStep);
    try {
      const moved = reply.kind === 'result' ? rules.buffersToMove(job, reply.result as never) : [];
      port.postMessage(reply, moved);
    } catch (error) {
      // The result cannot be cloned. That is a bug in the job, and is reported like its other errors.
      port.postMessage({ kind: 'error', error: errorToPlain(error) });
    }
    const abandonedBytes = rules.abandonedBytesOf?.(job) ?? 0;
    // The message refers to the shared memory until this listener has returned.
    if (abandonedBytes > 0) void env.clock.nextTurn().then(() => rules.collectGarbage(abandonedBytes));
    if (!rules.isOfSeries(job)) rules.collectGarbage();
    else seriesEnd = env.clock.setTimer(SERIES_GAP_MS, () => rules.collectGarbage());
  });
}

/**
 * V8 optimizes typed arrays on the assumption that no buffer is ever detached, and discards that code when the thread
 * moves its first buffer. Detaching an empty buffer first makes V8 compile the code only once.
 */
function expectMovedBuffers(): void {
  const empty = new ArrayBuffer(0);
  structuredClone(empty, { transfer: [empty] });
}

function runJob(job: never, startJob: StartJob, env: JobEnv, onStep: () => void): JobReply {
  try {
    const run = startJob(job, env);
    let step = run.next();
    for (; step.done !== true; step = run.next()) onStep();
    return { kind: 'result', result: step.value };
  } catch (error) {
    return { kind: 'error', error: errorToPlain(error) };
  }
}

/** A log whose lines are written by the main thread. */
export function forwardingLog(port: JobPort, level: LogLevel): Log {
  return {
    write(lineLevel, event, fields): void {
      if (!isLogged(lineLevel, level)) return;
      port.postMessage({ kind: 'log', level: lineLevel, event, fields });
    },
  };
}
