/**
 * Takes the lock of a workdir whose previous holder did not release it. Usually it is known at once whether the holder
 * is alive. Otherwise, probing the holder takes a short time, and on a network file system the lock must be observed
 * for a while. A caller may also wait for a living holder to release the lock.
 */

import type { Clock, DirectoryLock, Fs, Log } from '../env.js';
import { LockedError } from '../errors.js';
import { Poller } from '../time/poll.js';

/** A wait that is worth a line in the log, milliseconds. */
const LONG_WAIT_MS = 1000;
/** The interval at which a caller with a timeout retries a lock that is held, in milliseconds. */
const POLL_MS = 50;

/**
 * Makes one attempt to take a lock, without a sync on this thread if `fs` can avoid it. @throws as `Fs.lockDirectory`
 */
export function lockOffThread(fs: Fs, directory: string): DirectoryLock | Promise<DirectoryLock> {
  return fs.lockDirectoryLater?.(directory, fs) ?? fs.lockDirectory(directory);
}

/**
 * Retries `take` while its LockedError has a `retryMs`, and for `timeoutMs` also while the holder is alive.
 * @throws LockedError if the holder keeps the lock, and any other error of `take`
 */
export async function lockPatiently<T>(take: () => T | Promise<T>, clock: Clock, log: Log, timeoutMs = 0): Promise<T> {
  const delayMs = (_: number, leftMs: number): number => Math.min(Math.ceil(leftMs), POLL_MS);
  const poller = new Poller(clock, { timeoutMs, delayMs });
  for (let hasLogged = false; ;) {
    try {
      return await take();
    } catch (error) {
      if (!(error instanceof LockedError)) throw error;
      const { retryMs } = error.details;
      if (typeof retryMs === 'number') {
        if (retryMs >= LONG_WAIT_MS && !hasLogged) {
          hasLogged = true;
          log.write('warn', 'waiting to see whether the holder of the workdir lives', {
            ...error.details,
          });
        }
        // eslint-disable-next-line no-restricted-syntax -- the lock names this delay, and the deadline does not apply to it
        await clock.sleep(retryMs);
        continue;
      }
      if (poller.isOver) throw error;
      if (!hasLogged) log.write('info', 'waiting for the workdir lock', { timeoutMs, ...error.details });
      hasLogged = true;
      await poller.sleep();
    }
  }
}
