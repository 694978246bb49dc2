/**
 * A watch of a member. It pulls its changes from the owner in batches, and asks for the next batch only when the
 * consumer has taken the last one. Each pull names the position after the previous batch, so a new owner continues
 * without a gap or a repetition.
 */

import type { EncodedRange } from '../../../base/key-range.js';
import type { Change } from '../../../base/rows/change.js';
import { Consumer } from '../../../engine/changes/consumer.js';
import { isBefore, type Place, placeOf } from '../../../engine/changes/place.js';
import type { OpenWatch, WatchStart } from '../../../engine/core/member-link.js';
import type { Pull, Pulled } from '../calls.js';
import type { KeepAlive } from './keep-alive.js';

export interface WatchHost {
  readonly alive: KeepAlive;
  /** Resolves to undefined if the watch has been ended meanwhile, or must pull again because the owner was lost. */
  pull(pull: Pull): Promise<Pulled | undefined>;
  onEnd(id: number): void;
  /** Returns the position after all acknowledged writes. */
  visibleEnd(): Place;
}

export class RemoteWatch implements OpenWatch {
  token: string | undefined;
  isOpen = true;
  readonly consumer = new Consumer();
  readonly #host: WatchHost;
  readonly #signal: AbortSignal | undefined;
  readonly #loop: AsyncGenerator<Change, undefined, undefined>;
  /** The next pull. */
  #pull: Pull & { after: string };
  /** The changes that the consumer has yet to take, last first. */
  #changes: Change[] = [];
  #error: unknown = undefined;
  #wake: () => void = () => undefined;

  /** `now` is the token of the end of the log. */
  constructor(
    host: WatchHost,
    id: number,
    range: EncodedRange,
    { after, signal, isTransient }: WatchStart,
    now: string,
  ) {
    this.#host = host;
    this.#signal = signal;
    this.token = after ?? now;
    this.#pull = { watch: id, range, isTransient, after: this.token, skipped: 0 };
    this.#loop = this.#run();
    signal?.addEventListener('abort', this.#onAbort);
  }

  /** Registers the watch with the owner. A bad token is reported by `next`. */
  start(): void {
    try {
      this.#signal?.throwIfAborted();
      placeOf(this.#pull.after);
      void this.#fetch();
    } catch (error) {
      this.token = undefined;
      this.end(error);
    }
  }

  visibleEnd(): Place {
    return this.#host.visibleEnd();
  }

  /** The owner advances the token past the writes outside the range, at its next tick or with a `settle`. */
  isBehind(place: Place): boolean {
    return isBefore(placeOf(this.token as string), place);
  }

  next(): Promise<IteratorResult<Change, undefined>> {
    this.consumer.request();
    return this.#loop.next();
  }

  return(): Promise<IteratorResult<Change, undefined>> {
    this.end();
    return this.#loop.return(undefined);
  }

  [Symbol.asyncIterator](): this {
    this.consumer.isLoop = true;
    return this;
  }

  end(error?: unknown): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#error = error;
    this.#changes = [];
    this.#signal?.removeEventListener('abort', this.#onAbort);
    this.#host.onEnd(this.#pull.watch);
    this.consumer.onEnd?.();
    this.#wake();
  }

  /** Moves a watch that waits for changes to a position up to which its range has none. */
  advance(token: string): void {
    if (this.#pull.skipped === 0) this.token = this.#pull.after = token;
  }

  readonly #onAbort = (): void => this.end(this.#signal?.reason);

  async *#run(): AsyncGenerator<Change, undefined, undefined> {
    while (this.isOpen) {
      const change = this.#changes.pop();
      if (change === undefined) {
        await this.#host.alive.during(new Promise<void>((resolve) => (this.#wake = resolve)));
        continue;
      }
      this.token = change.token;
      if (this.#changes.length === 0) void this.#fetch();
      this.consumer.received++;
      yield change;
    }
    const error = this.#error;
    this.#error = undefined;
    if (error !== undefined) throw error;
    return undefined;
  }

  /** Pulls until there are changes. An empty batch only advances the token. It never rejects. */
  async #fetch(): Promise<void> {
    try {
      while (this.isOpen && this.#changes.length === 0) {
        const pulled = await this.#host.pull(this.#pull);
        if (pulled !== undefined) this.#take(pulled);
      }
    } catch (error) {
      this.end(error);
    }
    this.#wake();
  }

  #take({ changes, token }: Pulled): void {
    if (!this.isOpen) return;
    let { after, skipped } = this.#pull;
    // All changes of an ingest, except the last one, have the token of its start.
    for (const change of changes) {
      const isInIngest = !change.isWhole && placeOf(change.token).bytes === 0;
      skipped = isInIngest ? (change.token === after ? skipped : 0) + 1 : 0;
      after = change.token;
    }
    this.#pull = { ...this.#pull, after, skipped };
    if (changes.length === 0) this.advance(token);
    this.#changes = changes.map(owned).reverse();
  }
}

/** Returns a change that owns its bytes, and that lacks the fields which the wire encodes as 0. */
function owned({ version = 0, ...change }: Change): Change {
  const copy = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);
  const versioned = version === 0 ? {} : { version };
  if (change.type === 'del') return { ...change, key: copy(change.key), ...versioned };
  if (change.type === 'deleteRange') {
    return {
      ...change,
      start: copy(change.start),
      end: change.end && copy(change.end),
      ...versioned,
    };
  }
  const { expiresAt = 0, ...put } = change;
  return {
    ...put,
    key: copy(put.key),
    value: copy(put.value),
    ...(expiresAt === 0 ? {} : { expiresAt }),
    ...versioned,
  };
}
