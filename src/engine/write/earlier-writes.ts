/**
 * Lets a read wait for the writes of one key that are in the write queue, without waiting for any sync.
 */

import type { Key } from '../../base/arguments/types.js';
import { FAMILY_DEFAULT, type KeyBuffer } from '../key.js';
import { findPending } from './pending-entries.js';
import type { WriteQueue } from './write-queue.js';

/**
 * Resolves when the writes of `key` that are now in the queue are visible or have failed. Returns undefined if there
 * are none. `buffer` is a scratch buffer.
 */
export function untilVisible(queue: WriteQueue, key: Key, buffer: KeyBuffer): Promise<unknown> | undefined {
  const untilSettled = (): Promise<unknown> | undefined => {
    const open = queue.pending.open();
    if (open === undefined) return undefined;
    buffer.encode(FAMILY_DEFAULT, key);
    return findPending(open, buffer) && open.untilVisible();
  };
  // The keys of the stalled writes are not known, but a commit would have to wait behind all of them anyway.
  return queue.untilPassed()?.then(untilSettled) ?? untilSettled();
}
