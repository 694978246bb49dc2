/** An Env with the real disk, whose background jobs and calls to backup directories run in the calling thread. */

import { type Env, SILENT_LOG } from '../../src/base/env.js';
import { startJob } from '../../src/engine/jobs.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { NodeFs } from '../../src/env/node-fs.js';
import { SimExecutor } from '../../src/tools/sim/env/sim-executor.js';

export function realDisk(): Env {
  const env = { ...createNodeEnv({ log: SILENT_LOG }), fs: new NodeFs() };
  return { ...env, executor: new SimExecutor(startJob, env) };
}
