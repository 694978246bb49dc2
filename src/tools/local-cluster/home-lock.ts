/**
 * The lock that lets only one command at a time start, stop or delete the nodes of a playground. Two concurrent
 * commands could start a node twice, or lose track of a process. The lock is released when its process exits.
 */

import type { DirectoryLock } from '../../base/env.js';
import { IoError, LockedError } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';
import { createNodeEnv } from '../../env/node-env.js';

const { fs, clock } = createNodeEnv();

/** The subfolder of the home folder that holds the lock's files. */
export const HOME_LOCK_NAME = 'lock';

/** How long to wait for the lock. Its holder may need this long to start a cluster. */
const LOCK_TIMEOUT_MS = 60_000;
const POLL_MS = 50;

/**
 * Creates the home folder if it is missing. @throws LockedError if another command holds the lock too long; IoError;
 * the reason of `signal` while it waits; what `work` throws
 */
export async function withHomeLock<T>(home: string, work: () => T | Promise<T>, signal?: AbortSignal): Promise<T> {
  const lock = await takeLock(home, signal);
  try {
    return await work();
  } finally {
    lock.release();
  }
}

function takeLock(home: string, signal: AbortSignal | undefined): Promise<DirectoryLock> {
  const path = fs.join(home, HOME_LOCK_NAME);
  const take = (): DirectoryLock => {
    // This is repeated, because the previous holder may have deleted the home folder.
    fs.makeDirectory(path);
    return fs.lockDirectory(path);
  };
  const poller = new Poller(clock, { timeoutMs: LOCK_TIMEOUT_MS, delayMs: POLL_MS, signal });
  return poller.retry(take, (error) => error instanceof LockedError || isFolderGone(error));
}

/** `cluster down` removes the folder after it has released the lock, and thus possibly in the middle of an attempt. */
function isFolderGone(error: unknown): boolean {
  return error instanceof IoError && error.op === 'lock' && error.errno === 'ENOENT';
}
