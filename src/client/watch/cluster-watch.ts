/**
 * The changes of a range of a cluster, for `for await`. It asks for more when somebody wants more, and holds one page of them: who is slow
 * slows nobody else.
 */
import { detach } from '../../base/bytes.js';
import type { Change, Watch, WatchOptions } from '../../base/change.js';
import { checkNames, familyOf, type Key } from '../../engine/requests.js';
import type { FamilyName } from '../../engine/options.js';
import type { ChangedRow, ChangePlace } from '../../rpc/messages/changes.js';
import { placeOf, tokenOf } from './change-token.js';
import { ownValue } from '../cluster-scan.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { PendingCall } from '../routing/pending-call.js';
import { type ChangeBatch, RangeFeed } from './range-feed.js';
import type { Questioner, WatchCalls } from './watch-calls.js';

export type ClusterWatchOptions = WatchOptions<Key, FamilyName>;

const NAMES = new Set(['prefix', 'gte', 'gt', 'lte', 'lt', 'columnFamily', 'after', 'signal']);

/** Somebody who has called `next`. */
interface Waiter {
  readonly resolve: (result: IteratorResult<Change, undefined>) => void;
  readonly reject: (reason: unknown) => void;
}

const DONE = { done: true, value: undefined } as const;

export class ClusterWatch implements Watch, Questioner {
  readonly questions: Map<PendingCall, (reason: Error) => void>;
  readonly #calls: WatchCalls;
  readonly #family: number;
  readonly #feed: RangeFeed;
  readonly #batches: AsyncGenerator<ChangeBatch, never, void>;
  readonly #begun: Promise<void>;
  readonly #signal: AbortSignal | undefined;
  #rows: readonly ChangedRow[];
  #at: number;
  /** Behind the rows. */
  #to: ChangePlace | undefined;
  #token: string | undefined;
  /** The token of the caller, until the first answer has arrived. */
  #unchecked: string | undefined;
  #waiters: Waiter[];
  #isAsking: boolean;
  #isOver: boolean;
  /** Told once. */
  #failure: { readonly reason: unknown } | undefined;

  /** Begins at once. @throws TypeError, RangeError, NokvError NOKV_INVALID for options that are none; ClosedError */
  constructor(calls: WatchCalls, options: ClusterWatchOptions) {
    checkNames(options, NAMES);
    const { after, signal, ...range } = options;
    const family = familyOf(options);
    const place =
      after === undefined ? undefined : placeOf(after, family, calls.nodes.record.identity);
    this.questions = new Map();
    this.#calls = calls;
    this.#family = family;
    this.#feed = new RangeFeed(calls, this, { family, ...keyRangeOf(range) });
    this.#batches = this.#feed.batches();
    this.#signal = signal;
    this.#rows = [];
    this.#at = 0;
    this.#to = place;
    this.#token = after;
    this.#unchecked = after;
    this.#waiters = [];
    this.#isAsking = false;
    this.#isOver = false;
    this.#failure = undefined;
    calls.enter(this);
    if (place !== undefined) this.#feed.beginAt(place);
    this.#begun = place === undefined ? this.#begin() : Promise.resolve();
    if (signal?.aborted === true) this.#abort();
    else signal?.addEventListener('abort', this.#abort, { once: true });
  }

  async #begin(): Promise<void> {
    try {
      await this.#feed.beginNow(this.#calls.nowMs);
      this.#to = this.#feed.place;
    } catch (error) {
      this.#end({ reason: error });
    }
  }

  get token(): string | undefined {
    if (this.#at === this.#rows.length && this.#to !== undefined) {
      return this.#tokenOf(this.#to);
    }
    return this.#token;
  }

  #tokenOf(place: ChangePlace): string {
    return tokenOf(place, this.#family, this.#calls.nodes.record.identity);
  }

  /** The next change. @throws (rejects) NokvError NOKV_HISTORY_GONE; ClosedError; the reason of the signal */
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
      if (!this.#isAsking) void this.#ask();
    });
  }

  /** As long as somebody waits. */
  async #ask(): Promise<void> {
    this.#isAsking = true;
    try {
      await this.#begun;
      while (this.#waiters.length > 0 && !this.#isOver) {
        const { value } = await this.#batches.next();
        if (this.#isOver) break;
        this.#checkToken();
        [this.#rows, this.#at, this.#to] = [value.rows, 0, value.to];
        this.#serve();
      }
    } catch (error) {
      this.#end({ reason: error });
    } finally {
      this.#isAsking = false;
    }
  }

  /** The client may have learned the identity of its cluster only after the watch began. @throws as placeOf */
  #checkToken(): void {
    if (this.#unchecked === undefined) return;
    placeOf(this.#unchecked, this.#family, this.#calls.nodes.record.identity);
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

  /** Ends it; the loop then ends, too. Idempotent. */
  return(): Promise<IteratorResult<Change, undefined>> {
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

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }
}
