/**
 * The async iterator that `ClusterClient.watch` returns. It hands out the batches of a RangeFeed (range-feed.ts
 * describes the protocol) as single changes with tokens. It fetches a batch only when the consumer waits for one, and
 * buffers only that batch, so a slow consumer delays neither writers nor other watchers.
 */

import { checkCallbacks } from '../../../base/arguments/early-checks.js';
import { familyOf } from '../../../base/arguments/families.js';
import { checkNames } from '../../../base/arguments/option-names.js';
import { detach } from '../../../base/bytes/bytes.js';
import type { Change, Watch } from '../../../base/rows/change.js';
import type { ChangedRow, ChangePosition } from '../../../cluster/rpc/messages/changes.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import type { ClusterWatchOptions } from '../../types/cluster-options.js';
import { ownValue } from '../cluster-scan.js';
import type { PendingCall } from '../routing/pending-call.js';
import { positionOf, tokenOf } from './change-token.js';
import { type ChangeBatch, RangeFeed } from './range-feed.js';
import type { WatchCalls } from './watch-calls.js';

const NAMES = new Set(['prefix', 'gte', 'gt', 'lte', 'lt', 'columnFamily', 'after', 'signal']);

/** A pending call of `next`. */
interface Waiter {
  readonly resolve: (result: IteratorResult<Change, undefined>) => void;
  readonly reject: (reason: unknown) => void;
}

const DONE = { done: true, value: undefined } as const;

/** A watch on a range of keys. Iterate over it with `for await`; leaving the loop or aborting its signal ends it. */
export class ClusterWatch implements Watch {
  /** @internal */
  readonly requests = new Map<PendingCall, (reason: Error) => void>();
  /** The number of responses so far. The changes of one response were all committed before it. @internal */
  responses = 0;
  readonly #calls: WatchCalls;
  readonly #family: number;
  readonly #feed: RangeFeed;
  readonly #batches: AsyncGenerator<ChangeBatch, never, void>;
  readonly #begun: Promise<void>;
  readonly #signal: AbortSignal | undefined;
  #rows: readonly ChangedRow[] = [];
  #at = 0;
  /** The position after the last of `#rows`. */
  #to: ChangePosition | undefined;
  #token: string | undefined;
  /** The token that the caller passed as `after`. It is checked again when the first response arrives. */
  #unchecked: string | undefined;
  #waiters: Waiter[] = [];
  #isFetching = false;
  #isOver = false;
  /** The error that ended the watch. Only the next call of `next` rejects with it. */
  #failure: { readonly reason: unknown } | undefined = undefined;

  /**
   * Starts the watch at once. @throws TypeError, RangeError or NokvError NOKV_INVALID for invalid options; ClosedError
   */
  constructor(calls: WatchCalls, options: ClusterWatchOptions) {
    checkNames(options, NAMES);
    checkCallbacks(options);
    const { after, signal, ...range } = options;
    const family = familyOf(options);
    const position = after === undefined ? undefined : positionOf(after, family, calls.nodes.record.identity);
    this.#calls = calls;
    this.#family = family;
    this.#feed = new RangeFeed(calls, this, { family, ...keyRangeOf(range) });
    this.#batches = this.#feed.batches();
    this.#signal = signal;
    this.#to = position;
    this.#token = after;
    this.#unchecked = after;
    calls.enter(this);
    if (position !== undefined) this.#feed.beginAt(position);
    this.#begun = position === undefined ? this.#begin() : Promise.resolve();
    if (signal?.aborted === true) this.#abort();
    else signal?.addEventListener('abort', this.#abort, { once: true });
  }

  async #begin(): Promise<void> {
    try {
      await this.#feed.beginNow(this.#calls.nowMs);
      this.#to = this.#feed.position;
    } catch (error) {
      this.#end({ reason: error });
    }
  }

  /**
   * The token from which a new watch would continue, or undefined while the starting position is not known. It also
   * advances while nothing changes.
   */
  get token(): string | undefined {
    if (this.#at === this.#rows.length && this.#to !== undefined) {
      return this.#tokenOf(this.#to);
    }
    return this.#token;
  }

  #tokenOf(position: ChangePosition): string {
    return tokenOf(position, this.#family, this.#calls.nodes.record.identity);
  }

  /**
   * Waits for the next change.
   * @throws (rejects) NokvError NOKV_HISTORY_GONE if the position is older than the retained history; ClosedError; the
   * reason of the signal
   */
  next(): Promise<IteratorResult<Change, undefined>> {
    if (this.#waiters.length === 0) {
      const value = this.#take();
      if (value !== undefined) return Promise.resolve({ done: false, value });
    }
    if (this.#isOver) {
      const failure = this.#failure;
      this.#failure = undefined;
      return failure === undefined ? Promise.resolve(DONE) : Promise.reject(failure.reason);
    }
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      if (!this.#isFetching) void this.#fetch();
    });
  }

  /** Fetches batches for as long as calls of `next` are pending. */
  async #fetch(): Promise<void> {
    this.#isFetching = true;
    try {
      await this.#begun;
      while (this.#waiters.length > 0 && !this.#isOver) {
        const { value } = await this.#batches.next();
        if (this.#isOver) break;
        this.#checkToken();
        this.responses++;
        [this.#rows, this.#at, this.#to] = [value.rows, 0, value.to];
        this.#serve();
      }
    } catch (error) {
      this.#end({ reason: error });
    } finally {
      this.#isFetching = false;
    }
  }

  /**
   * Checks the caller's token again, because the client may have learned the cluster's identity only after the watch
   * began.
   */
  #checkToken(): void {
    if (this.#unchecked === undefined) return;
    positionOf(this.#unchecked, this.#family, this.#calls.nodes.record.identity);
    this.#unchecked = undefined;
  }

  #serve(): void {
    while (this.#waiters.length > 0) {
      const value = this.#take();
      if (value === undefined) return;
      this.#waiters.shift()?.resolve({ done: false, value });
    }
  }

  #take(): Change | undefined {
    const row = this.#rows[this.#at];
    if (row === undefined) return undefined;
    const next = this.#rows[++this.#at];
    const { version, value, expiresAt } = row;
    const isWhole = next === undefined ? this.#to?.key === undefined : next.version !== version;
    const key = detach(row.key, 0, row.key.length);
    const token = this.#tokenOf({ version, key: isWhole ? undefined : key });
    this.#token = token;
    if (value === undefined) return { type: 'del', key, token, isWhole };
    const expiry = expiresAt === 0 ? {} : { expiresAt };
    return { type: 'put', key, value: ownValue(value), ...expiry, token, isWhole };
  }

  /** Ends the watch, and with it any `for await` loop over it. It may be called repeatedly. */
  return(): Promise<IteratorResult<Change, undefined>> {
    this.#token = this.token;
    this.#rows = [];
    this.#at = 0;
    this.#to = undefined;
    this.#end(undefined);
    this.#failure = undefined;
    return Promise.resolve(DONE);
  }

  readonly #abort = (): void => {
    this.#rows = [];
    this.#end({ reason: this.#signal?.reason });
  };

  /** @internal */
  stop(reason: Error | undefined): void {
    this.#end(reason && { reason });
  }

  #end(failure: { readonly reason: unknown } | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#signal?.removeEventListener('abort', this.#abort);
    this.#calls.leave(this);
    const [first, ...others] = this.#waiters.splice(0);
    if (first === undefined) this.#failure = failure;
    else if (failure === undefined) first.resolve(DONE);
    else first.reject(failure.reason);
    for (const { resolve } of others) resolve(DONE);
  }

  /** Makes the watch usable in `for await`. Leaving the loop ends the watch. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Ends the watch at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }
}
