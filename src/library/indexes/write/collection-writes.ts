/**
 * Orders the calls that write to a defined collection. An embedded database and a cluster client each have their own
 * implementation.
 */

import type { Durability, WriteOptions } from '../../../base/arguments/types.js';
import { CollectionWriteQueue } from '../cluster/collection-write-queue.js';
import { type CollectionKeys, idOf } from '../collection-keys.js';
import type { ByteRange, IndexHost } from '../host.js';
import type { PendingWrites } from '../open-collections.js';
import type { MixedBatch, Write } from './writes.js';

export interface CollectionWrites extends PendingWrites {
  /** Applies the writes atomically, after all earlier calls. @throws ClosedError, ReadOnlyError, BusyError */
  write(keys: CollectionKeys, writes: readonly Write[], durability?: Durability): Promise<void>;
  /**
   * Like `write`. `queues` has the queue of each element of `batch.defined`. This queue is the first, and all have the
   * same class.
   */
  writeMixed(batch: MixedBatch, queues: readonly CollectionWrites[], durability?: Durability): Promise<void>;
  /**
   * Runs `steps`, which delete a valid range of stored keys, after the earlier calls and before the later ones. @throws
   * ClosedError
   */
  clear(keys: CollectionKeys, range: ByteRange, options: WriteOptions, steps: () => Promise<void>): Promise<void>;
}

/** Returns the object that all handles of a collection share. */
export function writesOf({ host, plainPrefix }: CollectionKeys): CollectionWrites {
  const { queues } = host.open;
  const id = idOf(plainPrefix);
  if (!queues.has(id)) queues.set(id, host.direct?.newWrites() ?? new CollectionWriteQueue());
  return queues.get(id) as CollectionWrites;
}

/** Resolves when the calls that are in the queues now have settled. Returns undefined if there are none. */
export function untilSettled({ env, open }: IndexHost, queues: readonly PendingWrites[]): Promise<unknown> | undefined {
  const pending: Promise<void>[] = [];
  for (const queue of queues) {
    const settled = queue.settled();
    if (settled !== undefined) pending.push(settled);
  }
  if (pending.length === 0) return undefined;
  const waiter = { clock: env.clock };
  open.waiting.add(waiter);
  return Promise.all(pending).then(() => open.waiting.delete(waiter));
}

/**
 * Calls `transact` when the earlier writes have settled, so that a transaction does not overtake a write that was not
 * awaited. A clear may take minutes, so this function passes the queues of the other collections that are `clearing`,
 * and the transaction waits only for those that it uses. Without `retries`, the transaction cannot begin again, so this
 * function waits for all clears. A transaction that `isConfined` to the collection of `keys` waits only for the writes
 * of that collection.
 */
export function afterEarlierWrites<T>(
  keys: CollectionKeys,
  { retries, isConfined }: { readonly retries: number; readonly isConfined: boolean },
  transact: (clearing: readonly PendingWrites[]) => Promise<T>,
): Promise<T> {
  const clearing: PendingWrites[] = [];
  const awaited: PendingWrites[] = [];
  for (const queue of isConfined ? [writesOf(keys)] : keys.host.open.queues.values()) {
    (retries > 0 && queue.isClearing && queue !== writesOf(keys) ? clearing : awaited).push(queue);
  }
  return untilSettled(keys.host, awaited)?.then(() => transact(clearing)) ?? transact(clearing);
}
