/**
 * The environment of a database in memory. The engine is unchanged: it writes its WAL, tables and value log to files in
 * memory.
 */

import type { Env, Host } from '../../base/env.js';
import { startJob } from '../../engine/jobs.js';
import { MemoryFs } from '../../env/memory/memory-fs.js';
import { InlineExecutor, type StepPolicy } from '../../env/workers/inline-executor.js';

/** A job yields to the event loop after a few hundred kilobytes of input. */
const SHORT_SLICES: StepPolicy = { pause: () => 'turn', steps: () => 8 };

/**
 * Returns `env` with an empty file system at `workdir`. Other threads cannot see its files, so jobs and reads stay in
 * this thread.
 */
export function inMemory(env: Env, workdir: string): Env {
  const { clock, log } = env;
  const fs = new MemoryFs(workdir, env.fs, clock);
  const executor = new InlineExecutor(startJob, { clock, fs, log }, SHORT_SLICES);
  // These files never outlive the process, so they need no boot id, for which macOS would run a program. A spread would
  // read the id.
  const host = new Proxy({} as Host, {
    get: (_, name: keyof Host) => (name === 'bootId' ? '' : env.host[name]),
  });
  return {
    ...env,
    host,
    fs,
    executor,
    threads: undefined,
    memory: undefined,
    memberSite: undefined,
    // Nothing is stored, so the variable of a key does not ask for encryption here.
    keyVariables: undefined,
  };
}
