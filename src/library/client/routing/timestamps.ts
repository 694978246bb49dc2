/**
 * The client of PD's timestamp oracle (TSO), which it reaches through any node.
 *
 * Timestamps that are requested in one turn of the event loop share RPCs. A caller never joins an RPC that is already
 * in flight, because that timestamp could be older than a write that was acknowledged before the call. Each RPC also
 * reports the oldest snapshot in use, which holds back the safe point.
 */

import type { Clock, Timer } from '../../../base/env.js';
import { TimeoutError } from '../../../base/errors.js';
import { TIMESTAMP_BATCH_MAX, type TimestampCall } from '../../../cluster/rpc/messages/pd.js';

interface Waiter {
  readonly above: number;
  readonly endMs: number;
  readonly resolve: (timestamp: number) => void;
  readonly reject: (error: unknown) => void;
}

/** What `Timestamps` uses of the connections that carry its requests. */
interface Transport {
  /** The clock that measures the requests. It must not count a blocked event loop, which says nothing about PD. */
  readonly awakeMs: () => number;
  /** Returns the distance of the nodes, which even the first request has to cover. */
  readonly roundTripMs: () => number;
  /** Runs a task just before the other requests of this turn are sent, so that all of them share one socket write. */
  readonly beforeFlush: (task: () => void) => void;
}

/** A caller whose deadline is at least this much earlier than that of the shared RPC gets its own timer. */
const EARLY_DEADLINE_MS = 100;
/** The interval at which the oldest snapshot is reported, once a reader has been open for this long. */
const HOLD_MS = 10_000;
/**
 * A request has waited for PD if it takes this much longer than twice the usual time. Stores hide short outages with
 * their retries.
 */
const WAIT_MS_MIN = 100;

export class Timestamps {
  /** The latest monotonic times at which a request that had to wait for PD has begun and ended. */
  waitBeganMs = Number.NEGATIVE_INFINITY;
  waitEndedMs = Number.NEGATIVE_INFINITY;
  /** The duration of the last request. One outage raises it only a little, but it soon follows a PD that stays slow. */
  #usualMs = 0;
  readonly #clock: Clock;
  readonly #request: (call: TimestampCall, endMs: number) => Promise<number>;
  readonly #awakeMs: Transport['awakeMs'];
  readonly #roundTripMs: Transport['roundTripMs'];
  readonly #beforeFlush: Transport['beforeFlush'];
  #waiters: Waiter[] = [];
  /** The open readers, each with its snapshot and the monotonic time at which it was registered. */
  readonly #readers = new Map<object, { readonly timestamp: number; readonly sinceMs: number }>();
  #isHolding = false;

  constructor(
    clock: Clock,
    request: (call: TimestampCall, endMs: number) => Promise<number>,
    transport: Partial<Transport> = {},
  ) {
    this.#roundTripMs = transport.roundTripMs ?? (() => 0);
    this.#awakeMs = transport.awakeMs ?? (() => clock.monotonicMs());
    this.#beforeFlush = transport.beforeFlush ?? ((task) => void clock.nextTurn().then(task));
    this.#clock = clock;
    this.#request = request;
  }

  /**
   * Returns a timestamp that is greater than `above` and than every timestamp issued before this call. @throws
   * (rejects) TimeoutError
   */
  next(above: number, endMs: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ above, endMs, resolve, reject });
      if (this.#waiters.length === 1) this.#beforeFlush(() => this.#requestAll());
    });
  }

  #requestAll(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (let i = 0; i < waiters.length; i += TIMESTAMP_BATCH_MAX) {
      this.#requestBatch(waiters.slice(i, i + TIMESTAMP_BATCH_MAX));
    }
  }

  #requestBatch(waiters: readonly Waiter[]): void {
    const above = waiters.reduce((most, one) => Math.max(most, one.above), 0);
    const endMs = waiters.reduce((last, one) => Math.max(last, one.endMs), -Infinity);
    const call = { kind: 'timestamp', count: waiters.length, above, oldest: this.#oldest } as const;
    const timers = waiters.filter((one) => one.endMs + EARLY_DEADLINE_MS < endMs).map(this.#rejectAtDeadline);
    const requesting = this.#timedRequest(call, endMs).finally(() => {
      for (const timer of timers) timer.cancel();
    });
    requesting.then(
      (first) => {
        waiters.forEach(({ resolve }, i) => {
          resolve(first + i);
        });
      },
      (error: unknown) => {
        for (const { reject } of waiters) reject(error);
      },
    );
  }

  /** Sends a request, and notes whether it had to wait for PD. */
  async #timedRequest(call: TimestampCall, endMs: number): Promise<number> {
    const [beganMs, awakeMs] = [this.#clock.monotonicMs(), this.#awakeMs()];
    try {
      const first = await this.#request(call, endMs);
      const tookMs = this.#awakeMs() - awakeMs;
      const isSlow = tookMs >= 2 * this.#usualMs + WAIT_MS_MIN;
      if (isSlow && tookMs >= 2 * this.#roundTripMs() + WAIT_MS_MIN) this.#noteWait(beganMs);
      this.#usualMs = Math.min(tookMs, this.#usualMs + WAIT_MS_MIN / 2);
      return first;
    } catch (error) {
      if (error instanceof TimeoutError) this.#noteWait(beganMs);
      throw error;
    }
  }

  #noteWait(beganMs: number): void {
    this.waitBeganMs = Math.max(this.waitBeganMs, beganMs);
    this.waitEndedMs = this.#clock.monotonicMs();
  }

  readonly #rejectAtDeadline = ({ endMs, reject }: Waiter): Timer =>
    this.#clock.setTimer(Math.max(0, endMs - this.#clock.monotonicMs()), () => {
      reject(new TimeoutError('Cannot begin: the control plane does not answer', { outcome: 'none' }));
    });

  /** The timestamp of the oldest open reader, or 0 if there is none. */
  get #oldest(): number {
    let oldest = Infinity;
    for (const { timestamp } of this.#readers.values()) oldest = Math.min(oldest, timestamp);
    return Number.isFinite(oldest) ? oldest : 0;
  }

  /**
   * Keeps the versions that are visible at `timestamp` from being garbage collected, until `release` is called for the
   * reader.
   */
  hold(reader: object, timestamp: number): void {
    this.#readers.set(reader, { timestamp, sinceMs: this.#clock.monotonicMs() });
    if (!this.#isHolding) void this.#reportReaders();
  }

  release(reader: object): void {
    this.#readers.delete(reader);
  }

  /** Reports the oldest snapshot periodically while there are readers. Its timer does not keep the process alive. */
  async #reportReaders(): Promise<void> {
    this.#isHolding = true;
    while (this.#readers.size > 0) {
      await new Promise<void>((resolve) => {
        this.#clock.setTimer(HOLD_MS, resolve);
      });
      const oldMs = this.#clock.monotonicMs() - HOLD_MS;
      if (![...this.#readers.values()].some(({ sinceMs }) => sinceMs <= oldMs)) continue;
      await this.next(0, this.#clock.monotonicMs() + HOLD_MS).catch(() => undefined);
    }
    this.#isHolding = false;
  }
}
