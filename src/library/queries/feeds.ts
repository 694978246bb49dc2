/**
 * The watches of the live lists of one database or client. Lists with the same range share a watch, and each change is
 * decoded once for all of them. A list never joins the watch of a wider range, because that watch may lose a grant that
 * the list does not need.
 *
 * A feed never resumes. If its watch loses its position, it starts a new one and lets every list read again.
 */

import type { Clock, Random } from '../../base/env.js';
import { hasCode } from '../../base/errors.js';
import type { UserRange } from '../../base/key-range.js';
import type { Change, PutChange, Watch } from '../../base/rows/change.js';
import { Backoff } from '../../base/time/backoff.js';
import { Poller } from '../../base/time/poll.js';
import { boundsOf } from '../../engine/key-range.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { LocalEvents } from '../locks/local-events.js';
import type { ListedRow } from './row-source.js';

/** What live lists need of an embedded database or a cluster client. */
export interface LiveHost {
  readonly env: { readonly clock: Clock; readonly random: Random };
  /** All collections of a database or client share this object, and its `close` closes it. */
  readonly events: LocalEvents;
  /** Returns the wall time by which rows expire. */
  nowMs(): number;
  /** Watches stored keys from now on. The watch must not make the database keep its history. */
  watch(options: object): Watch;
  /** Resolves when the visible writes are synced. A cluster lacks it, because its reads see only synced writes. */
  untilSynced?(): Promise<void> | undefined;
  /** The host whose watches serve the lists with a filter, which hand the changed rows to code of the application. */
  readonly forFilters?: LiveHost;
  /** Only the lists whose hosts have the same name share a watch. */
  readonly feedName?: string;
}

export interface WatchedRange extends UserRange {
  readonly columnFamily?: string | undefined;
}

export interface Subscriber {
  onChange(change: SharedChange): void;
  /** Called if changes may have been missed. A new watch has already started. */
  onGap(): void;
  /** Called when the feed ends, with the error of its watch if there is one. */
  onEnd(failure?: { readonly error: unknown }): void;
}

/** The bounds of the delay before a watch or a read is tried again. */
export const RETRY_MS_MIN = 10;
export const RETRY_MS_MAX = 1000;
/**
 * A feed yields to the event loop after this many calls of its lists, because a large batch reaches each of them once
 * for every row.
 */
const TURN_CALLS = 10_000;

/** Returns bytes as a string, for use as the key of a map. */
export const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');

/** A change, together with what the lists have derived from it. */
export class SharedChange {
  readonly change: Change;
  /** The stored key as text. It is empty for a range delete. */
  readonly id: string;
  readonly #derived = new Map<object, unknown>();

  constructor(change: Change) {
    this.change = change;
    this.id = change.type === 'deleteRange' ? '' : textOf(change.key);
  }

  /** Returns the result of `derive`, which runs once for each `cacheKey` unless it throws. */
  once<T>(cacheKey: object, derive: () => T): T {
    if (!this.#derived.has(cacheKey)) this.#derived.set(cacheKey, derive());
    return this.#derived.get(cacheKey) as T;
  }

  /** Decodes the row of a put. @throws NokvError NOKV_ENCODING */
  rowIn(format: RowFormat): ListedRow {
    return this.once(format, () => {
      const { key: stored, value } = this.change as PutChange;
      const key = format.keyFromPart(stored, stored.length);
      return { key, value: format.valueFromPart(value, 0, value.length, key) };
    });
  }
}

/**
 * Calls `subscriber` for every write to the range from now on. Returns a function that unsubscribes it. @throws the
 * errors of `watch`
 */
export function subscribe(host: LiveHost, range: WatchedRange, subscriber: Subscriber): () => void {
  const { start, end, columnFamily = 'default' } = range;
  const name = JSON.stringify([host.feedName, columnFamily, start && textOf(start), end && textOf(end)]);
  const { feeds } = host.events;
  const feed =
    (feeds.get(name) as Feed | undefined) ??
    new Feed(host, { columnFamily, ...boundsOf(range) }, () => feeds.delete(name));
  feeds.set(name, feed);
  feed.subscribers.add(subscriber);
  return () => {
    if (feed.subscribers.delete(subscriber) && feed.subscribers.size === 0) feed.end();
  };
}

class Feed {
  readonly subscribers = new Set<Subscriber>();
  readonly #host: LiveHost;
  readonly #options: object;
  readonly #forget: () => void;
  readonly #backoff: Backoff;
  #watch: Watch;
  #isEnded = false;

  constructor(host: LiveHost, options: object, forget: () => void) {
    this.#host = host;
    this.#options = options;
    this.#forget = forget;
    this.#backoff = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX, host.env.random);
    this.#watch = host.watch(options);
    this.#run().then(
      () => this.end(),
      (error: unknown) => this.end({ error }),
    );
  }

  async #run(): Promise<void> {
    const poller = new Poller(this.#host.env.clock, { delayMs: () => this.#backoff.nextMs() });
    for (;;) {
      try {
        return await this.#deliver();
      } catch (error) {
        if (!hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
      }
      await poller.sleep();
      if (this.#isEnded) return;
      this.#watch = this.#host.watch(this.#options);
      for (const subscriber of this.subscribers) subscriber.onGap();
    }
  }

  async #deliver(): Promise<void> {
    const { clock } = this.#host.env;
    for (let calls = 0; ;) {
      const step = await this.#watch.next();
      if (step.done === true) return;
      this.#backoff.reset();
      const change = new SharedChange(step.value);
      for (const subscriber of this.subscribers) subscriber.onChange(change);
      if ((calls += this.subscribers.size) < TURN_CALLS) continue;
      calls = 0;
      await clock.nextTurn();
    }
  }

  end(failure?: { readonly error: unknown }): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#forget();
    void this.#watch.return();
    for (const subscriber of this.subscribers) subscriber.onEnd(failure);
  }
}
