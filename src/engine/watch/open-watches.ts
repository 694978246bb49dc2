/**
 * The watches that a program has opened on one handle of a database. `settle` and `close` let them deliver the changes
 * that were acknowledged before. `close` includes the earlier writes that it still stores: those that wait in the queue
 * of a defined collection, for the owner of a shared database, for the WAL or for their sync.
 *
 * A loop may need any time for a change, and may itself await `settle` or `close`. Both calls therefore wait at most
 * WATCH_BODY_MS for one run of a loop's body, and WATCH_DELIVERY_MS in all. A loop may call `settle` for each change,
 * so `settle` does not wait at all for a body that was already running at its call.
 *
 * A watch that still lacks one of those changes when the database closes ends with NOKV_CLOSED, so a loop that ends
 * without an error has received them all.
 */

import { NokvError } from '../../base/errors.js';
import { WATCH_BODY_MS, WATCH_DELIVERY_MS } from '../../base/limits.js';
import { Poller } from '../../base/time/poll.js';
import type { Place } from '../changes/place.js';
import type { OpenWatch } from '../core/member-link.js';
import type { DbParts } from '../parts.js';

const POLL_MS = 2;

/** The queues in which a handle holds writes before it passes them to the engine. */
interface WriteQueues {
  /** Resolves when the writes that are queued now have settled. Returns undefined if there are none. */
  untilWritten(): Promise<unknown> | undefined;
}

export class OpenWatches {
  readonly #parts: DbParts;
  readonly #watches = new Set<OpenWatch>();
  #closing: Promise<void> | undefined = undefined;

  constructor(parts: DbParts) {
    this.#parts = parts;
  }

  /** Keeps the watch until it ends, and returns it. */
  add(watch: OpenWatch): OpenWatch {
    if (!watch.isOpen) return watch;
    this.#watches.add(watch);
    watch.consumer.onEnd = () => this.#watches.delete(watch);
    return watch;
  }

  endAll(): void {
    for (const watch of this.#watches) watch.end();
  }

  /** Runs `settleWrites`, and then lets the watches deliver those writes. */
  settle(settleWrites: () => Promise<void>): Promise<void> {
    if (this.#watches.size === 0) return settleWrites();
    const deliveries = Array.from(this.#watches, (watch) => new Delivery(watch, false));
    return settleWrites().then(() => this.#deliver(deliveries));
  }

  /**
   * Lets the watches deliver, and then calls `closeDatabase`. The database stays open until then, because the body of a
   * loop may use it. If all consumers have handled their changes, this method calls `closeDatabase` at once. Later
   * calls return the same promise.
   */
  close(queues: WriteQueues, closeDatabase: () => Promise<void>): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    const deliver = (): Promise<void> => this.#deliverAndClose(closeDatabase);
    const proceed = (): Promise<void> => this.#untilSynced()?.then(deliver, deliver) ?? deliver();
    return (this.#closing = this.#untilWritten(queues)?.then(proceed) ?? proceed());
  }

  /** Waits for the writes that have not reached the write queue. Returns undefined if no watch has to wait. */
  #untilWritten(queues: WriteQueues): Promise<unknown> | undefined {
    if (this.#watches.size === 0) return undefined;
    const pending = [queues.untilWritten(), this.#parts.core.member?.untilWritten()].filter((one) => one !== undefined);
    return pending.length === 0 ? undefined : Promise.allSettled(pending);
  }

  /** A watch learns of a write only after its sync. Returns undefined if no watch has to wait for one. */
  #untilSynced(): Promise<void> | undefined {
    const [watch] = this.#watches;
    if (watch === undefined) return undefined;
    try {
      // In a member, this call also catches up with the writes that the owner has made visible.
      watch.visibleEnd();
      this.#parts.unqueued.callGroup?.seal();
      return this.#parts.untilPlacedSynced() ?? this.#parts.untilSynced();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      return undefined;
    }
  }

  #deliverAndClose(closeDatabase: () => Promise<void>): Promise<void> {
    const owed = new Map(Array.from(this.#watches, (watch) => [watch, watch.visibleEnd()]));
    const failIfBehind = (watch: OpenWatch): void => {
      const end = owed.get(watch);
      if (end !== undefined && watch.isOpen && watch.isBehind(end)) watch.end(changesDropped());
    };
    const finish = (): Promise<void> => {
      for (const watch of owed.keys()) failIfBehind(watch);
      return closeDatabase();
    };
    const isStarting = this.#parts.core.history.starting !== undefined;
    const isBusy = (watch: OpenWatch): boolean =>
      isStarting || (watch.consumer.isLoop && !watch.consumer.isWaiting) || watch.isBehind(watch.visibleEnd());
    const consumed = [...this.#watches].filter(({ consumer }) => consumer.isLoop || consumer.requested > 0);
    if (!consumed.some(isBusy)) return finish();
    // A loop that computes without awaiting anything would keep the polls from running.
    const { clock } = this.#parts.env;
    let endMs: number | undefined;
    for (const watch of consumed) {
      watch.consumer.onRequest = () => {
        if (clock.monotonicMs() <= (endMs ??= clock.monotonicMs() + WATCH_DELIVERY_MS)) return;
        failIfBehind(watch);
        watch.end();
      };
    }
    const deliveries = consumed.map((watch) => new Delivery(watch, true));
    return this.#deliver(deliveries).then(finish);
  }

  /** Never rejects. */
  async #deliver(deliveries: readonly Delivery[]): Promise<void> {
    const { env, core } = this.#parts;
    await core.history.starting;
    // A consumer that awaits nothing else is back in `next` at the end of each turn.
    await env.clock.nextTurn();
    // The attempts are limited too, because an application's tests may freeze the clock.
    const attemptsMax = WATCH_DELIVERY_MS / POLL_MS;
    const poller = new Poller(env.clock, {
      delayMs: POLL_MS,
      timeoutMs: WATCH_DELIVERY_MS,
      attemptsMax,
    });
    for (let running = deliveries; ; await poller.sleep()) {
      running = running.filter((delivery) => delivery.poll());
      if (running.length === 0 || poller.isOver) return;
    }
  }
}

function changesDropped(): NokvError {
  return new NokvError(
    'NOKV_CLOSED',
    'Cannot continue the watch: the database has closed before the loop received all changes',
    {
      hint: 'Open the database again and resume after watch.token, or leave the loop before you call close',
      details: { call: 'watch', what: 'database' },
    },
  );
}

/** The wait of one call of `settle` or `close` for one watch. */
class Delivery {
  readonly #watch: OpenWatch;
  readonly #isClosing: boolean;
  /** The number of changes that the consumer had received at the call. */
  readonly #receivedBefore: number;
  readonly #wasWaiting: boolean;
  /**
   * The end of the changes to deliver. It is fixed at the first poll, so that a steady stream of writes cannot prolong
   * the wait.
   */
  #end: Place | undefined = undefined;
  /** The number of changes that the consumer had received when the watch was first seen at `#end`. */
  #receivedAtEnd: number | undefined = undefined;
  /** The change that the consumer was handling at the last poll, and the number of polls that have seen it doing so. */
  #handled = 0;
  #polls = 0;

  constructor(watch: OpenWatch, isClosing: boolean) {
    this.#watch = watch;
    this.#isClosing = isClosing;
    this.#receivedBefore = watch.consumer.received;
    this.#wasWaiting = watch.consumer.isWaiting;
  }

  /** Returns true if the call must go on waiting. */
  poll(): boolean {
    const watch = this.#watch;
    if (!watch.isOpen) return false;
    const { requested, received, isWaiting, isLoop } = watch.consumer;
    if (!watch.isBehind((this.#end ??= watch.visibleEnd()))) this.#receivedAtEnd ??= received;
    const isDelivered = this.#receivedAtEnd !== undefined;
    if (requested > (this.#receivedAtEnd ?? Infinity)) return false;
    if (isWaiting) return true;
    if (requested === 0) return false;
    // A program that calls `next` itself may never call it again.
    if (!isLoop && (isDelivered || !this.#wasWaiting)) return false;
    // This run of the body may be the caller.
    if (received === this.#receivedBefore && !this.#isClosing) return false;
    this.#polls = received === this.#handled ? this.#polls + 1 : 0;
    this.#handled = received;
    return this.#polls * POLL_MS < WATCH_BODY_MS;
  }
}
