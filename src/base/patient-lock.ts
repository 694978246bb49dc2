/**
 * Takes the lock of a workdir whose previous holder did not release it. Usually it is known at once whether the holder is alive.
 * Otherwise, probing the holder takes a short time, and on a network file system the lock must be observed for a while.
 */
import type { Clock, DirectoryLock, Log } from './env.js';
import { LockedError } from './errors.js';

/** A wait that is worth a line in the log, milliseconds. */
const LONG_WAIT_MS = 1000;

/** Retries `take` while its LockedError has a `retryMs`. @throws LockedError if the holder is alive, and any other error of `take` */
export async function lockPatiently(
  take: () => DirectoryLock,
  clock: Clock,
  log: Log,
): Promise<DirectoryLock> {
  for (let hasSaid = false; ;) {
    try {
      return take();
    } catch (error) {
      const retryMs = error instanceof LockedError ? error.details['retryMs'] : undefined;
      if (typeof retryMs !== 'number') throw error;
      if (retryMs >= LONG_WAIT_MS && !hasSaid) {
        hasSaid = true;
        log.write('warn', 'waiting to see whether the holder of the workdir lives', {
          ...(error as LockedError).details,
        });
      }
      await clock.sleep(retryMs);
    }
  }
}
