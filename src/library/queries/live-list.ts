/**
 * A live list: the first page of a search, which is read again whenever a change may have altered it. Without a
 * `limit`, that page has all matching rows.
 *
 * The list subscribes to its range before its first read, so every write is either in a snapshot or arrives as a
 * change. A change matters if its key is shown, or if its new value matches and sorts within the page. A change lacks
 * the old value, so only the shown keys reveal that a row has left. Changes that arrive during a read are judged
 * against the result of that read.
 *
 * A change only marks the list as stale. The list reads when its consumer waits, so a slow consumer causes neither
 * reads nor a queue. The reads are sequential and linearizable, so no state is older than the previous one.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Timer } from '../../base/env.js';
import { ClosedError, hasCode, NokvError } from '../../base/errors.js';
import { containsKey, successorOf, type UserRange } from '../../base/key-range.js';
import { MIB, PAGE_ROWS_MAX } from '../../base/limits.js';
import type { PutChange } from '../../base/rows/change.js';
import { Backoff } from '../../base/time/backoff.js';
import { Poller } from '../../base/time/poll.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { RowFormat } from '../encoding/row-format.js';
import { CLOSING } from '../locks/local-events.js';
import { encodeCursor } from './cursor.js';
import {
  type LiveHost,
  RETRY_MS_MAX,
  RETRY_MS_MIN,
  type SharedChange,
  subscribe,
  type Subscriber,
  textOf,
  type WatchedRange,
} from './feeds.js';
import { type AnyFilter, examine, matches, type Search } from './find.js';
import type { ListedRow, RowSource } from './row-source.js';
import type { LiveList, LiveOptions, LivePage } from './types.js';

/** A decoded row with its stored form, which the list compares because the consumer may change the decoded one. */
export interface ShownRow extends ListedRow {
  readonly storedKey: Uint8Array;
  readonly bytes: Uint8Array;
  /** The stored key by which the list is ordered: that of the row, or that of its index entry. */
  readonly position: Uint8Array;
}

/** Returns the positions that a written row takes in the order of a list. */
export type PositionsOf = (put: PutChange, shared: SharedChange) => readonly Uint8Array[];

/** What a list shows: a range of keys, or a range of an index. */
export interface Subject {
  /** The stored keys of all rows that the list may show. */
  readonly rows: WatchedRange;
  /** Any change in this range makes the list read again. */
  readonly definition?: WatchedRange;
  readonly format: RowFormat;
  /** Opens the rows at a new snapshot, passes them to `read`, and closes them. */
  open<T>(read: (source: RowSource<ShownRow>, positionsOf: PositionsOf) => Promise<T>): Promise<T>;
}

/** What the list remembers of its last read. */
interface State {
  readonly rows: readonly Pick<ShownRow, 'storedKey' | 'bytes'>[];
  readonly ids: ReadonlySet<string>;
  readonly cursor: string | undefined;
  /** The positions at which a matching row would enter the page. */
  readonly window: UserRange;
  readonly positionsOf: PositionsOf;
  /** The earliest expiry time of a shown row, or Infinity. */
  readonly expiresAt: number;
}

type Page = LivePage<unknown, unknown>;
type Step = IteratorResult<Page, undefined>;

const DONE = { done: true, value: undefined } as const;
/**
 * The limit on the changes that a list keeps during a read, and the cost of one beside its value. Beyond it, the list
 * reads again.
 */
const KEPT_BYTES_MAX = 4 * MIB;
const CHANGE_BYTES = 512;
/** The expiry timer looks at the clock at least this often, because the wall time may jump. */
const TIMER_MS_MAX = 10_000;

export class LivePages implements LiveList<unknown, unknown> {
  /** Runs after each read that has found no row. Its error ends the list. */
  checkEmpty: ((signal: AbortSignal) => Promise<void>) | undefined = undefined;
  readonly #host: LiveHost;
  readonly #subject: Subject;
  readonly #filter: AnyFilter | undefined;
  readonly #limit: number;
  /** Aborts when the list ends, which stops a running read. */
  readonly #ended = new AbortController();
  readonly #releases: (() => void)[] = [];
  /** The calls of `next` that are waiting. */
  readonly #waiters: { resolve(step: Step): void; reject(error: unknown): void }[] = [];
  /** The error that has ended the list. Only the next call of `next` rejects with it. */
  #failure: { readonly error: unknown } | undefined;
  #state: State | undefined;
  #isStale = true;
  #isRefreshing = false;
  /** The changes that have arrived since the running read began. Undefined if no read is running. */
  #kept: SharedChange[] | undefined;
  #keptBytes = 0;
  #timer: Timer | undefined;
  /** Spaces the reads of a row that is still visible after its expiry time, because the clock of its region lags. */
  readonly #overdue = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX);

  /** @throws ClosedError, ReadOnlyError */
  constructor(host: LiveHost, { filter, signal, page }: Search, subject: Subject) {
    this.#host = host;
    this.#subject = subject;
    this.#filter = filter;
    this.#limit = (page as LiveOptions).limit ?? Infinity;
    const { events } = host;
    if (events.isClosing) throw new ClosedError('open a live list');
    const onGap = (): void => this.#markStale();
    const onEnd: Subscriber['onEnd'] = (failure) => this.#end(failure);
    try {
      const onChange = (change: SharedChange): void => this.#onChange(change);
      const rowsHost = filter === undefined ? host : (host.forFilters ?? host);
      this.#releases.push(subscribe(rowsHost, subject.rows, { onChange, onGap, onEnd }));
      if (subject.definition !== undefined) {
        this.#releases.push(subscribe(host, subject.definition, { onChange: onGap, onGap, onEnd }));
      }
    } catch (error) {
      this.#end();
      throw error;
    }
    this.#releases.push(events.on(CLOSING, () => this.#end()));
    const abort = (): void => this.#end({ error: signal?.reason });
    if (signal?.aborted === true) abort();
    else if (signal !== undefined) this.#releases.push(events.onAbort(signal, abort));
  }

  next(): Promise<Step> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      this.#holdProcess();
      if (this.#isEnded) this.#answerEnd();
      else this.#refreshIfDue();
    });
  }

  return(): Promise<Step> {
    this.#end();
    this.#failure = undefined;
    return Promise.resolve(DONE);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  get #isEnded(): boolean {
    return this.#ended.signal.aborted;
  }

  #onChange(shared: SharedChange): void {
    if (this.#isStale) return;
    if (this.#kept === undefined) {
      if (this.#matters(shared, this.#state as State)) this.#markStale();
      return;
    }
    const { change } = shared;
    this.#keptBytes += CHANGE_BYTES + shared.id.length;
    if (change.type === 'put') this.#keptBytes += change.value.length;
    if (this.#keptBytes > KEPT_BYTES_MAX) this.#markStale();
    else this.#kept.push(shared);
  }

  #matters(shared: SharedChange, { ids, window, positionsOf }: State): boolean {
    const { change } = shared;
    if (change.type === 'deleteRange' || ids.has(shared.id)) return true;
    if (change.type === 'del') return false;
    try {
      if (!positionsOf(change, shared).some((at) => containsKey(window, at))) return false;
      return matches(this.#filter, shared.rowIn(this.#subject.format));
    } catch {
      // The next read meets the same error, unless the row has changed again or lies behind the page by then.
      return true;
    }
  }

  #markStale(): void {
    this.#isStale = true;
    this.#refreshIfDue();
  }

  get #isDue(): boolean {
    return this.#isStale && this.#waiters.length > 0;
  }

  #refreshIfDue(): void {
    if (this.#isDue && !this.#isRefreshing) void this.#refresh();
  }

  /** Reads for as long as the list is stale and its consumer waits. It never rejects. */
  async #refresh(): Promise<void> {
    const { clock, random } = this.#host.env;
    const backoff = new Backoff(RETRY_MS_MIN, RETRY_MS_MAX, random);
    const poller = new Poller(clock, { delayMs: () => backoff.nextMs() });
    this.#isRefreshing = true;
    try {
      while (this.#isDue) {
        // The changes of one turn share a read, and a list that is always stale does not starve the event loop.
        if (this.#state !== undefined) await clock.nextTurn();
        if (this.#isEnded) return;
        if (await this.#readOnce()) backoff.reset();
        else await poller.sleep();
      }
    } catch (error) {
      this.#end({ error });
    } finally {
      this.#isRefreshing = false;
    }
  }

  /** Reads the page, and delivers it if it differs. Returns false after a failure that will pass. */
  async #readOnce(): Promise<boolean> {
    const kept: SharedChange[] = (this.#kept = []);
    this.#keptBytes = 0;
    this.#isStale = false;
    let hasFilterFailed = false;
    const filter: AnyFilter = (value, key) => {
      hasFilterFailed = true;
      const isMatch = matches(this.#filter, { key, value });
      hasFilterFailed = false;
      return isMatch;
    };
    const search = { filter, maxRead: Infinity, signal: this.#ended.signal };
    let read: { page: Page; state: State };
    try {
      read = await this.#subject.open((source, of) => readPage(source, search, this.#limit, of));
      if (read.page.rows.length === 0 && this.checkEmpty !== undefined) await this.checkEmpty(search.signal);
      // Like a watch, a list shows no write that a power loss can still take.
      const synced = this.#host.untilSynced?.();
      if (synced !== undefined) await synced;
    } catch (error) {
      if (hasFilterFailed || !isPassing(error)) throw error;
      this.#isStale = true;
      return false;
    } finally {
      this.#kept = undefined;
    }
    if (this.#isEnded) return true;
    const [previous, { page, state }] = [this.#state, read];
    this.#state = state;
    this.#awaitExpiry(state.expiresAt);
    // A rebuild of the index keeps the rows, but invalidates the cursor that the consumer holds.
    if (previous === undefined || previous.cursor !== state.cursor || !haveSameRows(previous, state)) {
      this.#waiters.shift()?.resolve({ done: false, value: page });
      this.#holdProcess();
    }
    if (kept.some((change) => this.#matters(change, state))) this.#isStale = true;
    return true;
  }

  /** An expiry produces no change, so one timer waits for the first shown row that expires. */
  #awaitExpiry(expiresAt: number): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (expiresAt === Infinity) return;
    const leftMs = expiresAt - this.#host.nowMs();
    if (leftMs > 0) this.#overdue.reset();
    const delayMs = leftMs > 0 ? Math.min(leftMs, TIMER_MS_MAX) : this.#overdue.nextMs();
    this.#timer = this.#host.env.clock.setTimer(delayMs, () => {
      if (expiresAt > this.#host.nowMs()) this.#awaitExpiry(expiresAt);
      else this.#markStale();
    });
    this.#holdProcess();
  }

  /** An expiry will end the wait of the consumer, so the process must not exit during that wait. */
  #holdProcess(): void {
    this.#timer?.keepAlive?.(this.#waiters.length > 0);
  }

  #end(failure?: { readonly error: unknown }): void {
    if (this.#isEnded) return;
    this.#ended.abort();
    this.#failure = failure;
    this.#state = undefined;
    this.#timer?.cancel();
    for (const release of this.#releases.splice(0)) release();
    this.#answerEnd();
  }

  #answerEnd(): void {
    for (const waiter of this.#waiters.splice(0)) {
      if (this.#failure === undefined) waiter.resolve(DONE);
      else waiter.reject(this.#failure.error);
      this.#failure = undefined;
    }
  }
}

async function readPage(
  source: RowSource<ShownRow>,
  search: Omit<Search, 'page'>,
  limit: number,
  positionsOf: PositionsOf,
): Promise<{ page: Page; state: State }> {
  const { plan } = source;
  const shown: ShownRow[] = [];
  let expiresAt = Infinity;
  const { isStopped: isFull } = await examine(source, search, (row) => {
    if (source.expiresAt !== 0) expiresAt = Math.min(expiresAt, source.expiresAt);
    if (shown.length === PAGE_ROWS_MAX) throw tooManyRows();
    return shown.push(row) < limit;
  });
  const last = isFull ? shown.at(-1)?.position : undefined;
  let { start, end } = keyRangeOf(plan.scan);
  if (last !== undefined && plan.isReverse) start = last;
  else if (last !== undefined) end = successorOf(last);
  // A row may later be added behind a full page without a new state, so a full page has a cursor even at the end of the
  // range.
  const cursor = last && encodeCursor(plan, last);
  return {
    page: { rows: shown.map(({ key, value }) => ({ key, value })), cursor },
    state: {
      cursor,
      rows: shown.map(({ storedKey, bytes }) => ({ storedKey, bytes })),
      ids: new Set(shown.map(({ storedKey }) => textOf(storedKey))),
      window: { start, end },
      positionsOf,
      expiresAt,
    },
  };
}

function tooManyRows(): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot read live list: more than ${PAGE_ROWS_MAX} rows match`, {
    details: { option: 'limit' },
    hint: 'Pass a limit, narrow the range or the filter, or process the changes with watch',
  });
}

function haveSameRows({ rows: before }: State, { rows: after }: State): boolean {
  return (
    before.length === after.length &&
    before.every(({ storedKey, bytes }, i) => {
      const other = after[i] as ShownRow;
      return compareArrays(storedKey, other.storedKey) === 0 && Buffer.compare(bytes, other.bytes) === 0;
    })
  );
}

/**
 * True for the failures of a read during a failover or an overload, after a lost snapshot, or while an index is being
 * built.
 */
function isPassing(error: unknown): boolean {
  if (!(error instanceof NokvError)) return false;
  return error.retryable || hasCode(error, 'NOKV_TIMEOUT') || hasCode(error, 'NOKV_CHANGED');
}
