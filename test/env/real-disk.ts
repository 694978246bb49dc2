/** An Env with the real disk, whose background jobs run in the calling thread. */
import { type Env, SILENT_LOG } from '../../src/base/env.js';
import { startJob } from '../../src/engine/jobs.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { InlineExecutor } from '../../src/sim/env/inline-executor.js';

export function realDisk(): Env {
  const env = createNodeEnv({ log: SILENT_LOG });
  return { ...env, executor: new InlineExecutor(startJob, env) };
}
