/**
 * The calls of one database or client that wait for the same lock. They wait in memory, in the order of the calls, and
 * share one contender, which has one place in the stored queue. So the polls, renewals and watches grow with the number
 * of clients, and not with the number of calls. The place belongs to the line: if the first call aborts, the next one
 * keeps it.
 *
 * On a cluster, the line watches only the row of its predecessor, or the holder row if it is next. A release thus wakes
 * only one client.
 */

import { ClosedError } from '../../base/errors.js';
import { Contender, type Grant, type LockTerms } from './contender.js';
import { CLOSING } from './local-events.js';
import type { LockRows } from './lock-rows.js';
import { POLL_MS_MAX, Wakeup } from './wakeup.js';

/**
 * The last call of a line that fails or aborts waits this long for the removal of the rows, which then continues in the
 * background.
 */
const WITHDRAW_MS_MAX = 1000;

export interface LockRequest extends LockTerms {
  readonly signal: AbortSignal | undefined;
}

/**
 * Turns a grant into the caller's lock. It runs synchronously at the handover, so that at every instant either the line
 * or the caller is responsible for the lease. If it throws, the line gives the lease back.
 */
type Hold<L> = (grant: Grant) => L;

interface Call extends LockRequest {
  /** True for `tryLock`, which makes one attempt. */
  readonly isTry: boolean;
  /** The position among all calls that have joined the line, from 1. */
  readonly number: number;
  /** Resolves the call to its lock, or without a grant to undefined. @throws the errors of `Hold` */
  readonly resolve: (grant: Grant | undefined) => void;
  readonly reject: (reason: unknown) => void;
  readonly removeListener: (() => void) | undefined;
}

/** Waits for the lock. @throws (rejects) the reason of the signal; errors that are not transient */
export async function waitForGrant<L>(rows: LockRows, request: LockRequest, hold: Hold<L>): Promise<L> {
  request.signal?.throwIfAborted();
  return (await lineOf(rows).join(request, hold, false)) as L;
}

/**
 * Resolves to undefined if the lock has a holder or waiters. @throws (rejects) the reason of the signal; the errors of
 * the store
 */
export async function tryForGrant<L>(rows: LockRows, request: LockRequest, hold: Hold<L>): Promise<L | undefined> {
  request.signal?.throwIfAborted();
  const line = lineOf(rows);
  const lock = line.isEmpty ? await line.join(request, hold, true) : undefined;
  // A refusal may need no I/O. A caller that repeats `tryLock` in a loop would then block the event loop, and with it
  // the holder.
  if (lock === undefined) await rows.host.env.clock.nextTurn();
  return lock;
}

function lineOf(rows: LockRows): LockLine {
  const lines = rows.events.lines as Map<string, LockLine>;
  return lines.getOrInsertComputed(rows.id, () => new LockLine(rows, () => lines.delete(rows.id)));
}

class LockLine {
  readonly #rows: LockRows;
  readonly #onEnd: () => void;
  readonly #wakeup: Wakeup;
  readonly #calls = new Set<Call>();
  #joined = 0;
  #contender: Contender;
  /** Rejects the call that waits for the removal of the rows, if there is one. */
  #rejectLast: (() => void) | undefined;

  /** The line runs from the first `join` until it calls `onEnd`, and cannot be used afterwards. */
  constructor(rows: LockRows, onEnd: () => void) {
    this.#rows = rows;
    this.#onEnd = onEnd;
    this.#wakeup = new Wakeup(rows);
    this.#contender = new Contender(rows);
  }

  get isEmpty(): boolean {
    return this.#calls.size === 0;
  }

  get #first(): Call | undefined {
    return this.#calls.values().next().value;
  }

  /** Requires that the signal has not aborted yet. */
  join<L>(request: LockRequest, hold: Hold<L>, isTry: boolean): Promise<L | undefined> {
    return new Promise((resolveLock, reject) => {
      const resolve = (grant: Grant | undefined): void => resolveLock(grant && hold(grant));
      const { signal } = request;
      const removeListener = signal && this.#rows.events.onAbort(signal, () => this.#fail(call, signal.reason));
      const number = ++this.#joined;
      const call: Call = { isTry, number, resolve, reject, removeListener, ...request };
      this.#calls.add(call);
      this.#rejectLast?.();
      if (number === 1) void this.#run();
    });
  }

  async #run(): Promise<void> {
    const removeListener = this.#rows.events.on(CLOSING, () => void this.#contender.withdraw());
    while (!this.isEmpty) {
      for (let call = this.#first; call !== undefined; call = this.#first) await this.#serve(call);
      await this.#contender.withdraw();
      this.#contender = new Contender(this.#rows);
    }
    removeListener();
    this.#wakeup.close();
    this.#onEnd();
    this.#rejectLast?.();
  }

  /**
   * Makes one attempt for the first call. After a refusal or a transient error, it waits until the next attempt is due.
   */
  async #serve(call: Call): Promise<void> {
    const { events, host } = this.#rows;
    if (events.isClosing) return this.#fail(call, new ClosedError('lock', host.cluster && 'client'));
    const joined = this.#joined;
    try {
      const result = await this.#contender.attempt(call);
      if (events.isClosing) return;
      if ('sentMs' in result) return this.#handOver(result, call, joined);
      if (call.isTry) return this.#resolve(call, undefined);
      if (this.isEmpty) return;
      await this.#contender.keepPlace(result, call);
      if (this.#wakeup.watch(result.ahead?.key ?? this.#rows.holderKey)) return;
    } catch (error) {
      if (call.isTry || !this.#rows.isTransient(error)) return this.#fail(call, error);
    }
    await this.#wakeup.wait(Math.min(call.ttlMs / 3, POLL_MS_MAX));
  }

  /**
   * Gives a grant to the first call, which is a later one than `terms` if that call has aborted meanwhile. A call with
   * other terms needs a new grant. So does a call that joined after the attempt had begun, because another holder may
   * have had a higher token by then.
   */
  #handOver(grant: Grant, terms: LockTerms, joined: number): void {
    const call = this.#first;
    if (call === undefined || call.number > joined) return;
    if (call.ttlMs !== terms.ttlMs || call.value !== terms.value) return;
    try {
      this.#resolve(call, grant);
      this.#contender = new Contender(this.#rows);
    } catch (error) {
      this.#fail(call, error);
    }
  }

  #resolve(call: Call, grant: Grant | undefined): void {
    if (!this.#calls.has(call)) return;
    call.resolve(grant);
    this.#remove(call);
  }

  /**
   * The last call is rejected only after the rows have been removed, because its caller may exit or call `tryLock`
   * next.
   */
  #fail(call: Call, reason: unknown): void {
    if (!this.#remove(call)) return;
    if (!this.isEmpty) return call.reject(reason);
    const reject = (): void => {
      timer.cancel();
      this.#rejectLast = undefined;
      call.reject(reason);
    };
    const timer = this.#rows.host.env.clock.setTimer(WITHDRAW_MS_MAX, reject);
    this.#rejectLast = reject;
    this.#wakeup.wake();
  }

  /** Returns false if the call has left the line before. */
  #remove(call: Call): boolean {
    call.removeListener?.();
    return this.#calls.delete(call);
  }
}
