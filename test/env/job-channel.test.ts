import { describe, expect, it } from 'vitest';
import { type Clock, type JobEnv, SILENT_LOG } from '../../src/base/env.js';
import { type JobRequest, serveJobs } from '../../src/env/workers/job-channel.js';

interface TestJob {
  readonly steps: number;
  readonly isOfSeries: boolean;
}

/**
 * A worker whose jobs take a given number of steps. `collections` says for each collection whether a job was running.
 */
function startWorker() {
  const collections: boolean[] = [];
  const moved: unknown[] = [];
  const timers = new Set<() => void>();
  let isRunning = false;
  let listener: (request: JobRequest) => void = () => undefined;
  const setTimer = (_ms: number, fire: () => void) => {
    timers.add(fire);
    return { cancel: () => void timers.delete(fire) };
  };
  function* startJob({ steps }: TestJob): Generator<void, ArrayBuffer, void> {
    isRunning = true;
    for (let i = 0; i < steps; i++) yield;
    isRunning = false;
    return new ArrayBuffer(steps);
  }
  serveJobs(
    {
      postMessage: (_: unknown, buffers: ArrayBuffer[] = []) => void moved.push(...buffers),
      on: (_, given) => (listener = given),
    },
    startJob,
    { clock: { setTimer } as Clock, log: SILENT_LOG } as JobEnv,
    {
      collectGarbage: () => void collections.push(isRunning),
      isOfSeries: (job: TestJob) => job.isOfSeries,
      buffersToMove: (_, result: ArrayBuffer) => [result],
    },
  );
  return { collections, moved, timers, run: (job: TestJob) => listener({ job }) };
}

describe('the memory of a job worker', () => {
  it('is collected after an ordinary job', () => {
    const { run, collections, moved, timers } = startWorker();
    run({ steps: 3, isOfSeries: false });
    expect([collections, moved.length, timers.size]).toEqual([[false], 1, 0]);
  });

  it('is collected during the jobs of a series and after its end, but not between its jobs', () => {
    const { run, collections, timers } = startWorker();
    for (let i = 0; i < 10; i++) run({ steps: 25, isOfSeries: true });
    expect(collections).toEqual([true, true]);
    for (const fire of timers) fire();
    expect(collections).toEqual([true, true, false]);
  });
});
