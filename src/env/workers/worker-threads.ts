/** Node's module for threads. It is loaded on first use, because a program that only reads starts no thread. */

import type * as WorkerThreads from 'node:worker_threads';

export function workerThreads(): typeof WorkerThreads {
  return process.getBuiltinModule('node:worker_threads');
}
