/**
 * Tells a process from a later one with the same pid by the lock of its workdir, for systems that report no start
 * times.
 */

import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOCK_NAME } from '../../base/files/marker-names.js';
import { errnoOf } from '../system-error.js';
import { tryKernelLock } from './kernel-lock.js';
import { decodeLockRecord } from './lock-record.js';

/**
 * `held`: the lock file names the pid, and the kernel confirms that its holder lives. `named`: the file names the pid,
 * but has no kernel lock to confirm it. `not-held`: no process with the pid holds the lock. `unknown`: the file cannot
 * be read.
 */
export type PidLock = 'held' | 'named' | 'not-held' | 'unknown';

export function lockOfPid(workdir: string, pid: number): PidLock {
  let descriptor: number;
  try {
    descriptor = openSync(join(workdir, LOCK_NAME), 'r+');
  } catch (error) {
    return errnoOf(error) === 'ENOENT' ? 'not-held' : 'unknown';
  }
  try {
    const record = decodeLockRecord(readFileSync(descriptor, 'utf8'));
    if (record === undefined) return 'unknown';
    if (record.pid !== pid) return 'not-held';
    const kernel = record.kernelLock ? tryKernelLock(descriptor) : 'unavailable';
    if (kernel === 'unavailable') return 'named';
    return kernel === 'held' ? 'held' : 'not-held';
  } finally {
    closeSync(descriptor);
  }
}
