/**
 * Lets a read wait for the writes of one key that are in the write queue, without waiting for the syncs of other keys.
 */

import type { Key } from '../../requests/types.js';
import { FAMILY_DEFAULT, type KeyBuffer } from '../key.js';
import { findPending } from './pending-entries.js';
import type { WriteQueue } from './write-queue.js';

/**
 * Resolves when the writes of `key` that are now in the queue are visible or have failed. Returns undefined if there
 * are none. `buffer` is a scratch buffer.
 */
export function untilVisible(queue: WriteQueue, key: Key, buffer: KeyBuffer): Promise<unknown> | undefined {
  const untilSettled = (): Promise<unknown> | undefined => {
    const groups = queue.pending.groups();
    if (groups.length === 0) return undefined;
    buffer.encode(FAMILY_DEFAULT, key);
    // Groups become visible in their order, but a group can fail while an earlier one still waits for its sync.
    const outcome = findPending(groups, buffer)?.group.outcome();
    return outcome?.then((isVisible) => isVisible || untilSettled());
  };
  // The keys of the stalled writes are not known, but a commit would have to wait behind all of them anyway.
  return queue.untilPassed()?.then(untilSettled) ?? untilSettled();
}
