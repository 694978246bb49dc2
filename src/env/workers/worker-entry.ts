/**
 * Entry point of a worker thread. It runs the jobs of engine/jobs.ts, or the calls of a backup directory, on the real
 * disk.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../base/assert.js';
import type { DirectoryCall } from '../../base/env.js';
import { DirectoryCalls } from '../../engine/copy/directory-calls.js';
import { abandonedBytesOf, buffersToMove, isOfSeries, jobStarter, movesBuffers } from '../../engine/jobs.js';
import { NodeClock } from '../node-clock.js';
import { NodeFs } from '../node-fs.js';
import { inheritPackagePlaces } from '../optional-package.js';
import { inheritHolderName } from '../platform/holder-name.js';
import { avoidThreadPool } from '../pooled-calls.js';
import { forwardingLog, serveJobs } from './job-channel.js';
import type { JobWorkerData } from './job-channel.js';
import { serveCalls } from './serve-calls.js';
import { garbageCollection } from './worker-garbage.js';

assert(parentPort !== null, 'worker-entry: started outside a worker thread');
const { logLevel, program } = workerData as JobWorkerData;
const fs = new NodeFs();
const collectGarbage = garbageCollection();
if (program === undefined) {
  const env = { clock: new NodeClock(), fs, log: forwardingLog(parentPort, logLevel) };
  const rules = { collectGarbage, isOfSeries, abandonedBytesOf, movesBuffers, buffersToMove };
  serveJobs(parentPort, jobStarter(), env, rules);
} else {
  process.argv = program.argv;
  inheritHolderName(program.holderName);
  inheritPackagePlaces(program.packagePlaces);
  avoidThreadPool();
  const calls = new DirectoryCalls(fs);
  serveCalls(
    (call: DirectoryCall) => {
      collectGarbage();
      return calls.run(call);
    },
    (result) => (result instanceof Uint8Array ? [result.buffer as ArrayBuffer] : []),
  );
}
