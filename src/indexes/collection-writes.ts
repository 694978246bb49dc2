/** Orders the calls that write to a defined collection. An embedded database and a cluster client each have their own implementation. */
import type { Durability } from '../engine/options.js';
import type { WriteOptions } from '../engine/requests.js';
import type { Awaitable } from './awaitable.js';
import { type CollectionKeys, idOf } from './collection-keys.js';
import type { ByteRange } from './host.js';
import type { PendingWrites } from './open-collections.js';
import { WriteQueue } from './write-queue.js';
import type { Write } from './writes.js';

export interface CollectionWrites extends PendingWrites {
  /** Applies the writes atomically, after all earlier calls. @throws ClosedError, ReadOnlyError, BusyError */
  write(keys: CollectionKeys, writes: readonly Write[], durability?: Durability): Promise<void>;
  /** Runs `steps`, which delete a valid range of stored keys, after the earlier calls and before the later ones. @throws ClosedError */
  clear(keys: CollectionKeys, range: ByteRange, options: WriteOptions, steps: () => Promise<void>): Promise<void>;
}

/** Returns the object that all handles of a collection share. */
export function writesOf({ host, plainPrefix }: CollectionKeys): CollectionWrites {
  const { queues } = host.open;
  const id = idOf(plainPrefix);
  if (!queues.has(id)) queues.set(id, host.direct?.newWrites() ?? new WriteQueue());
  return queues.get(id) as CollectionWrites;
}

/** Runs the function of a transaction, which must pass each defined collection that it uses to `onUse`. */
type Attempt = <T>(body: (onUse?: (keys: CollectionKeys) => void) => Awaitable<T>) => Awaitable<T>;

/**
 * Calls `transact` when the earlier writes have settled, so that a transaction does not overtake a write that was not awaited. A clear may
 * take minutes, so the transaction waits only for those of the collections that it uses. It learns these as it runs: an attempt that has
 * used a collection too early is rolled back, and the transaction begins again after the clear. Without `retries`, the
 * function must run only once, so the transaction waits for all clears.
 */
export async function afterEarlierWrites<T>(
  { host, plainPrefix }: CollectionKeys,
  retries: number,
  transact: (attempt: Attempt) => Promise<T>,
): Promise<T> {
  const clears = new Map<string, Promise<void>>();
  const awaited: Promise<void>[] = [];
  for (const [id, queue] of host.open.queues) {
    const settled = queue.settled();
    if (settled === undefined) continue;
    if (retries > 0 && queue.isClearing && id !== idOf(plainPrefix)) clears.set(id, settled);
    else awaited.push(settled);
  }
  const onUse = (keys: CollectionKeys): void => {
    const id = idOf(keys.plainPrefix);
    if (clears.has(id)) awaited.push(clears.get(id) as Promise<void>);
    clears.delete(id);
  };
  for (;;) {
    if (awaited.length > 0) {
      const waiter = { clock: host.env.clock };
      host.open.waiting.add(waiter);
      await Promise.all(awaited.splice(0));
      host.open.waiting.delete(waiter);
    }
    if (clears.size === 0) return transact((body) => body());
    try {
      return await transact(async (body) => {
        const value = await body(onUse);
        if (awaited.length === 0) return value;
        throw new Error(
          'The transaction begins again, after the clear of a collection that it uses',
        );
      });
    } catch (error) {
      // An error of the function itself may be due to the rows that the clear has yet to delete.
      if (awaited.length === 0) throw error;
    }
  }
}
