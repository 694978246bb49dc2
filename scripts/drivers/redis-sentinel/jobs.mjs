/**
 * A BullMQ queue for redis-sentinel.mjs, with one producer and two workers that find the primary through Sentinel. The
 * jobs are plain, delayed or prioritized, or fail at their first attempt. Every job whose `add` was acknowledged must
 * end as completed.
 */

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

const QUEUE = 'drill';
const ADD_PAUSE_MS = 40;
const LOG_CHARACTERS = 2000;
const JOB_OPTIONS = [{}, { delay: 200 }, { priority: 3 }, { attempts: 3 }];
/**
 * A job stalls if the reply that hands it to a worker is lost. These options retry it sooner than the default of a
 * minute, and however often it stalls.
 */
const WORKER_OPTIONS = {
  concurrency: 4,
  lockDuration: 10_000,
  stalledInterval: 2000,
  maxStalledCount: 1000,
};

/** Returns BullMQ from a folder in which it is installed. @throws RangeError */
export function loadBullmq(folder) {
  try {
    return createRequire(join(resolve(folder), 'index.js'))('bullmq');
  } catch (cause) {
    throw new RangeError(`run "npm install bullmq ioredis" in ${folder} first`, { cause });
  }
}

/** The driver watches the progress of the queue through the same fields as that of a Writer. */
export class Jobs {
  name = 'BullMQ';
  /** The ids of the jobs whose completion a worker has reported. */
  acknowledged = [];
  longestPauseMs = 0;
  log = '';
  isRunning = true;
  #added = [];
  /** The number of successful runs, by job id. */
  #runs = new Map();
  #queue;
  #workers;
  #producing;

  constructor({ Queue, Worker }, ports) {
    const sentinels = ports.map((port) => ({ host: '127.0.0.1', port }));
    const connection = { name: 'mymaster', sentinels };
    this.#queue = new Queue(QUEUE, { connection }).on('error', this.#note);
    let lastMs = performance.now();
    const onCompleted = ({ id }) => {
      const nowMs = performance.now();
      this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - lastMs);
      lastMs = nowMs;
      this.acknowledged.push(id);
    };
    this.#workers = [1, 2].map(() =>
      new Worker(QUEUE, async (job) => this.#process(job), { connection, ...WORKER_OPTIONS })
        .on('completed', onCompleted)
        .on('error', this.#note),
    );
    this.#producing = this.#produce();
  }

  #note = (error) => {
    this.log = `${this.log}${error}\n`.slice(-LOG_CHARACTERS);
  };

  async #produce() {
    for (let number = 0; this.isRunning; number++) {
      const jobId = `job-${number}`;
      const options = { jobId, ...JOB_OPTIONS[number % JOB_OPTIONS.length] };
      await this.#queue.add('job', { jobId }, options).then(() => this.#added.push(jobId), this.#note);
      await pause(ADD_PAUSE_MS);
    }
  }

  #process({ id, data, opts, attemptsMade }) {
    if (opts.attempts > 1 && attemptsMade === 0) throw new Error('the first attempt fails');
    this.#runs.set(id, (this.#runs.get(id) ?? 0) + 1);
    return data.jobId;
  }

  /** Stops the producer, lets the workers empty the queue, and checks every job. Returns a summary. */
  async finish(run) {
    this.isRunning = false;
    await this.#producing;
    let counts;
    await run.until(
      () => `BullMQ has finished its jobs: ${JSON.stringify(counts)} ${this.log}`,
      async () => {
        counts = await this.#queue.getJobCounts('waiting', 'active', 'delayed', 'prioritized');
        return Object.values(counts).every((count) => count === 0);
      },
    );
    assert.equal(await this.#queue.getFailedCount(), 0, 'jobs have failed');
    const completed = await this.#queue.getCompleted();
    const results = new Map(completed.map(({ id, returnvalue }) => [id, returnvalue]));
    const lost = this.#added.filter((id) => results.get(id) !== id || !this.#runs.has(id));
    assert.deepEqual(lost, [], 'jobs are lost');
    assert.equal(new Set(this.acknowledged).size, this.acknowledged.length, 'a job completed twice');
    await Promise.all([this.#queue, ...this.#workers].map((one) => one.close()));
    const repeated = [...this.#runs.values()].filter((runs) => runs > 1).length;
    return `BullMQ completed all ${this.#added.length} acknowledged jobs, and ran ${repeated} more than once`;
  }
}
