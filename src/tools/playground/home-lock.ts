/**
 * One command at a time starts, stops or deletes the nodes of a playground: two at once would start a node twice, or lose sight of
 * one. The lock ends with the process that holds it.
 */
import type { DirectoryLock } from '../../base/env.js';
import { LockedError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';

const { fs, clock } = createNodeEnv();

/** A folder of the home folder, so that files of the lock stand apart. */
export const HOME_LOCK_NAME = 'lock';

/** A start may take this long. */
const PATIENCE_MS = 60_000;
const ASK_MS = 50;

/** Makes the home folder, if there is none. @throws LockedError when another command takes too long; IoError; what `work` throws */
export async function withHomeLock<T>(home: string, work: () => Promise<T>): Promise<T> {
  const lock = await takeLock(home);
  try {
    return await work();
  } finally {
    lock.release();
  }
}

async function takeLock(home: string): Promise<DirectoryLock> {
  const endMs = clock.monotonicMs() + PATIENCE_MS;
  const path = fs.join(home, HOME_LOCK_NAME);
  for (;;) {
    try {
      // Again each time: who had the lock may have deleted everything.
      fs.makeDirectory(path);
      return fs.lockDirectory(path);
    } catch (error) {
      if (!(error instanceof LockedError) || clock.monotonicMs() >= endMs) throw error;
    }
    await clock.sleep(ASK_MS);
  }
}
