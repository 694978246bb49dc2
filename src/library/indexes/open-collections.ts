/**
 * The write queues of the defined collections that one database or client has opened. Every database loads this file.
 */

import type { Clock } from '../../base/env.js';

export interface PendingWrites {
  /**
   * True from the call of a `clear` until it has ended, and while the clear of another collection holds back a mixed
   * batch.
   */
  readonly isClearing: boolean;
  /** Resolves when the calls that are queued now have settled. Returns undefined if there are none. */
  settled(): Promise<void> | undefined;
  /** Makes the syncs of an embedded database cover a commit that a clear holds back. `ended` must not reject. */
  syncAfter?(ended: Promise<void>): void;
}

export class OpenCollections {
  /** The queues by the key prefix of their collection. */
  readonly queues = new Map<string, PendingWrites>();
  /** True once the database has begun to close. The queues then refuse new calls. */
  isClosed = false;
  /** The estimated memory of the calls in the queues of a cluster client: on the heap, and in all. */
  readonly queued = { heapBytes: 0, totalBytes: 0 };
  /** The transactions that wait for earlier writes before they begin. */
  readonly waiting = new Set<{ readonly clock: Clock }>();
  /** The ends of the running commits that did not reach the database at their call. They never reject. */
  readonly commits = new Set<Promise<void>>();
  #closing: Promise<void> | undefined;

  /** Resolves when the writes that are queued now have settled. Returns undefined if there are none. */
  untilWritten(): Promise<unknown> | undefined {
    if (this.queues.size === 0 && this.commits.size === 0) return undefined;
    const pending = [...this.queues.values()].flatMap((queue) => queue.settled() ?? []);
    for (const commit of this.commits) pending.push(commit);
    return pending.length === 0 ? undefined : Promise.all(pending);
  }

  /** Calls `next` when the writes that are queued now have settled. If there are none, it calls `next` at once. */
  afterWrites<T>(next: () => Promise<T>): Promise<T> {
    return this.untilWritten()?.then(next) ?? next();
  }

  /**
   * Refuses new writes, finishes the queued ones, and then calls `closeDatabase`. Later calls return the same promise.
   */
  close(closeDatabase: () => Promise<void>): Promise<void> {
    this.isClosed = true;
    // A waiting transaction gets one turn to commit. A longer wait could hang, because its function may await anything,
    // even this call.
    const [first] = this.waiting;
    return (this.#closing ??= this.afterWrites(() => first?.clock.nextTurn().then(closeDatabase) ?? closeDatabase()));
  }
}
