/**
 * The admission control of a client. A backlog is the work that waits for one thing: for room to send to a region, for a running slot
 * (both in send-queues.ts), or for the writes of its line (write/write-order.ts). Under lasting overload, a plain FIFO queue
 * sends every call just before its deadline, so the cluster works for callers that have given up, and writes end as `unknown`. A backlog
 * therefore measures how fast it drains, and has the excess refused on arrival.
 *
 * A burst that drains within the timeout is never refused. Once calls would miss their deadlines, the backlog counts as overloaded until
 * it is empty, and admits only the calls that can start within a quarter of their time.
 *
 * A stall is not overload: while no call succeeds, as during an election, calls wait as long as their deadlines allow.
 */
import { assert } from '../../base/assert.js';
import { BusyError } from '../../base/errors.js';

/** The drain rate is the highest of the last SAMPLES_MAX samples. It is unknown until SAMPLES_MIN of them cover MEASURED_MS. */
const SAMPLE_MS = 250;
const SAMPLES_MIN = 2;
const MEASURED_MS = 1000;
const SAMPLES_MAX = 8;
/**
 * The backlog counts as stalled when no call has succeeded for this long, and for OVERLOAD_SHARE of the timeout. An overloaded one does
 * so only after the whole timeout.
 */
const STALL_MS = 1000;
/** Under overload, the share of its time that a call may wait, and the share of the timeout that it must have left when it starts. */
const OVERLOAD_SHARE = 1 / 4;
/** A call that could start with less than this share of the timeout left shows that the backlog is overloaded. */
const LATE_SHARE = 1 / 10;
/** The time after which the caller of a refused call should try again. */
const RETRY_AFTER_MS = 200;

/** An amount of work, or a rate of it per millisecond. */
export interface Work {
  calls: number;
  cost: number;
}

export class Backlog implements Work {
  calls = 0;
  cost = 0;
  readonly #timeoutMs: number;
  #rates: Work[] = [];
  /** The work that has succeeded since `#sampleStartMs`. */
  #sample: Work = { calls: 0, cost: 0 };
  #sampleStartMs = 0;
  /** When the backlog last stopped being empty. */
  #startMs = 0;
  #successMs = 0;
  #isOverloaded = false;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  get isEmpty(): boolean {
    return this.calls === 0;
  }

  add(calls: number, cost: number, nowMs: number): void {
    if (this.isEmpty) this.restart(nowMs);
    this.calls += calls;
    this.cost += cost;
  }

  remove(calls: number, cost: number): void {
    assert(calls <= this.calls, 'backlog: a call leaves only once');
    this.calls -= calls;
    this.cost -= cost;
  }

  /** False if a new call with `leftMs` until its deadline must be refused. `ahead` is the part of the backlog that would go first. */
  admits(leftMs: number, nowMs: number, ahead: Work = this): boolean {
    if (!this.#isMeasured(nowMs)) return true;
    const waitMs = this.#drainMs(ahead);
    if (waitMs > this.#timeoutMs) this.#isOverloaded = true;
    return !this.#isOverloaded || waitMs <= leftMs * OVERLOAD_SHARE;
  }

  /** True if a waiting call that could start now must be refused, because it would probably be in flight at its deadline. */
  isTooLate(leftMs: number, nowMs: number): boolean {
    if (!this.#isMeasured(nowMs)) return false;
    if (leftMs < this.#timeoutMs * LATE_SHARE) this.#isOverloaded = true;
    return this.#isOverloaded && leftMs < this.#timeoutMs * OVERLOAD_SHARE;
  }

  /** Records the success of a call that competes with the waiting ones. Without those, the rate would show only the demand. */
  recordSuccess(cost: number, nowMs: number): void {
    if (this.isEmpty) return;
    const sample = this.#sample;
    sample.calls++;
    sample.cost += cost;
    this.#successMs = nowMs;
    const ms = nowMs - this.#sampleStartMs;
    if (ms < SAMPLE_MS) return;
    this.#rates = [
      ...this.#rates.slice(1 - SAMPLES_MAX),
      { calls: sample.calls / ms, cost: sample.cost / ms },
    ];
    this.#sample = { calls: 0, cost: 0 };
    this.#sampleStartMs = nowMs;
  }

  /** Forgets the measurements. The owner calls this when it sees that the backlog no longer holds its calls up. */
  restart(nowMs: number): void {
    this.#startMs = nowMs;
    if (this.#rates.length > 0) this.#rates = [];
    this.#sample.calls = this.#sample.cost = 0;
    this.#sampleStartMs = nowMs;
    this.#isOverloaded = false;
  }

  /** True if calls wait, the drain rate is known, and the backlog is not stalled. */
  #isMeasured(nowMs: number): boolean {
    if (this.isEmpty || this.#rates.length < SAMPLES_MIN) return false;
    if (this.#sampleStartMs - this.#startMs < MEASURED_MS) return false;
    // An overloaded store may serve other clients for a while. If the backlog stopped refusing then, it would send each call just before
    // its deadline, and would never see a success again.
    const share = this.#isOverloaded ? 1 : OVERLOAD_SHARE;
    return nowMs - this.#successMs < Math.max(STALL_MS, this.#timeoutMs * share);
  }

  /** An optimistic estimate of the time that the work takes. The waiting calls may differ in size from the measured ones. */
  #drainMs({ calls, cost }: Work): number {
    let ms = Number.POSITIVE_INFINITY;
    for (const rate of this.#rates) ms = Math.min(ms, calls / rate.calls, cost / rate.cost);
    return ms;
  }
}

/** Returns the refusal of a call that has had no effect, and that the cluster cannot serve in time. */
export function overloaded(name: string, timeoutMs: number): BusyError {
  const details = { queue: 'overload', limit: timeoutMs, backoffMs: RETRY_AFTER_MS };
  const message = `Cannot ${name} within ${timeoutMs} ms: calls arrive faster than the cluster serves them`;
  return new BusyError(message, details);
}
