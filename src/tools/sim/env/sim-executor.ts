/**
 * The executor of simulations and tests, with step policies under which writes interleave with jobs in the same way in
 * every run.
 */

import type { JobEnv } from '../../../base/env.js';
import { Prng } from '../../../base/prng.js';
import { InlineExecutor, type StepPolicy } from '../../../env/workers/inline-executor.js';
import type { StartJob } from '../../../env/workers/job-channel.js';
import { onWorkerThread } from './worker-thread.js';

export { RUN_AT_ONCE, type StepPolicy } from '../../../env/workers/inline-executor.js';

/** Runs each step of a job as the work of another thread, where a blocking sync is allowed. */
export class SimExecutor extends InlineExecutor {
  constructor(startJob: StartJob, env: JobEnv, policy?: StepPolicy) {
    super(
      function* (job, jobEnv) {
        const run = onWorkerThread(() => startJob(job, jobEnv));
        for (;;) {
          const step = onWorkerThread(() => run.next());
          if (step.done === true) return step.value;
          yield;
        }
      },
      env,
      policy,
    );
  }
}

/** Short slices with microtasks and turns between them, drawn from a seed. */
export function randomSteps(seed: number, stepsMax = 4): StepPolicy {
  const random = new Prng(seed);
  return {
    pause: () => (random.chance(1, 4) ? 'turn' : 'microtask'),
    steps: () => 1 + random.below(stepsMax),
  };
}
