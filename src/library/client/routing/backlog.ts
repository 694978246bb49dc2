/**
 * The admission control of a client. A backlog is the work that waits for one thing: for room to send to a region, for
 * a running slot (both in send-queues.ts), or for a grant slot (write/grant-slots.ts). Under lasting overload, a plain
 * FIFO queue sends every call just before its deadline, so the cluster works for callers that have given up, and writes
 * end as `unknown`. A backlog therefore measures how fast it drains, and has the excess refused on arrival.
 *
 * A backlog becomes overloaded when a call has waited for nine tenths of the timeout, or when a new call would do so
 * and the backlog is not shrinking. It then stays overloaded until it is empty, and admits only the calls that can
 * start within a quarter of their time.
 *
 * A stall is not overload: while no call succeeds, as during an election, calls wait as long as their deadlines allow.
 * The exception is a *starved* backlog, whose requests the store keeps refusing as overload because it serves other
 * clients.
 */

import { assert } from '../../../base/assert.js';
import type { Clock } from '../../../base/env.js';
import { BusyError } from '../../../base/errors.js';
import { TurnBudget } from '../../../base/time/turn-budget.js';
import { PAUSE_MS_MAX } from './congestion-window.js';

/** The drain rate is unknown until SAMPLES_MIN samples, of at least SAMPLE_MS each, cover MEASURED_MS. */
const SAMPLE_MS = 250;
const SAMPLES_MIN = 2;
const MEASURED_MS = 1000;
/** The number of samples over which the mean rate is taken. */
const SAMPLES_MAX = 20;
/**
 * The backlog counts as stalled when no call has succeeded for this long, and for OVERLOAD_SHARE of the timeout. An
 * overloaded one does so only after the whole timeout.
 */
const STALL_MS = 1000;
/**
 * Under overload, the share of its time that a call may wait, and the share of the timeout that it must have left when
 * it starts.
 */
export const OVERLOAD_SHARE = 1 / 4;
/** A call that could start with less than this share of the timeout left shows that the backlog is overloaded. */
const LATE_SHARE = 1 / 10;
/** The backlog counts as starved when the store has refused all its requests for this share of the timeout. */
const STARVED_SHARE = 1 / 2;
/** A client that still has requests for an overloaded store sends one within this time. */
const REFUSAL_GAP_MS = 1.5 * PAUSE_MS_MAX;
/** The time after which the caller of a refused call should try again. */
const RETRY_AFTER_MS = 200;
const REFUSALS_PER_TURN = 256;

/** An amount of work. */
export interface Work {
  calls: number;
  cost: number;
}

/** The work that has succeeded within `ms`. */
interface Sample extends Work {
  ms: number;
}

/** A sample, and the number of calls that had joined the backlog by its end. */
interface Period extends Sample {
  readonly arrivals: number;
}

const NO_SAMPLES: readonly Sample[] = [];

export class Backlog implements Work {
  calls = 0;
  cost = 0;
  readonly #timeoutMs: number;
  /** The number of calls that have ever joined the backlog. */
  #arrivals = 0;
  #samples: Period[] = [];
  /** The samples by which the drain time is estimated. */
  #estimates: readonly Sample[] = NO_SAMPLES;
  /** The work that has succeeded since `#sampleStartMs`. */
  #sample: Work = { calls: 0, cost: 0 };
  #sampleStartMs = 0;
  /** When the backlog last stopped being empty. */
  #startMs = 0;
  #successMs = 0;
  /**
   * When the store first and last refused a request as overload since `forgetRefusals`. These times outlast an empty
   * backlog.
   */
  #firstRefusalMs = Number.POSITIVE_INFINITY;
  #lastRefusalMs = 0;
  #isOverloaded = false;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  get isEmpty(): boolean {
    return this.calls === 0;
  }

  add(calls: number, cost: number, nowMs: number): void {
    if (this.isEmpty) this.#restart(nowMs);
    this.#arrivals += calls;
    this.calls += calls;
    this.cost += cost;
  }

  remove(calls: number, cost: number): void {
    assert(calls <= this.calls, 'backlog: a call leaves only once');
    this.calls -= calls;
    this.cost -= cost;
  }

  /**
   * False if a new call with `leftMs` until its deadline must be refused. `ahead` is the part of the backlog that would
   * go first.
   */
  admits(leftMs: number, nowMs: number, ahead: Work = this): boolean {
    if (this.#isStarved(nowMs)) return ahead.calls === 0;
    if (!this.#isMeasured(nowMs)) return true;
    const waitMs = this.#drainMs(ahead);
    this.#isOverloaded ||= waitMs > this.#timeoutMs * (1 - LATE_SHARE) && !this.#isShrinking();
    return !this.#isOverloaded || waitMs <= leftMs * OVERLOAD_SHARE;
  }

  /**
   * True if a waiting call that could start now must be refused, because it would probably be in flight at its
   * deadline.
   */
  isTooLate(leftMs: number, nowMs: number): boolean {
    if (!this.#isMeasured(nowMs)) return false;
    if (leftMs < this.#timeoutMs * LATE_SHARE) this.#isOverloaded = true;
    return this.#isOverloaded && leftMs < this.#timeoutMs * OVERLOAD_SHARE;
  }

  /**
   * Records the success of a call that competes with the waiting ones. Without those, the rate would show only the
   * demand.
   */
  recordSuccess(cost: number, nowMs: number): void {
    this.forgetRefusals();
    if (this.isEmpty) return;
    const sample = this.#sample;
    sample.calls++;
    sample.cost += cost;
    this.#successMs = nowMs;
    const ms = nowMs - this.#sampleStartMs;
    if (ms < SAMPLE_MS) return;
    if (this.#samples.push({ ms, arrivals: this.#arrivals, ...sample }) > SAMPLES_MAX) this.#samples.shift();
    this.#estimates = estimatesOf(this.#samples);
    this.#sample = { calls: 0, cost: 0 };
    this.#sampleStartMs = nowMs;
  }

  /** Records that the store has refused a request as overload. */
  recordOverload(nowMs: number): void {
    if (!this.#hasRecentRefusal(nowMs)) this.#firstRefusalMs = nowMs;
    this.#lastRefusalMs = nowMs;
  }

  /**
   * Ends a starvation, because the store has admitted a request, or because the client has stopped sending requests.
   */
  forgetRefusals(): void {
    this.#firstRefusalMs = Number.POSITIVE_INFINITY;
  }

  #restart(nowMs: number): void {
    this.#startMs = nowMs;
    if (this.#samples.length > 0) this.#samples = [];
    this.#sample.calls = this.#sample.cost = 0;
    this.#sampleStartMs = nowMs;
    this.#isOverloaded = false;
  }

  /** True if calls wait, the drain rate is known, and the backlog is not stalled. */
  #isMeasured(nowMs: number): boolean {
    if (this.isEmpty || this.#samples.length < SAMPLES_MIN) return false;
    if (this.#sampleStartMs - this.#startMs < MEASURED_MS) return false;
    // An overloaded store may serve other clients for a while. If the backlog stopped refusing then, it would send each
    // call just before its deadline, and would never see a success again.
    const share = this.#isOverloaded ? 1 : OVERLOAD_SHARE;
    return nowMs - this.#successMs < Math.max(STALL_MS, this.#timeoutMs * share);
  }

  /**
   * True if new calls have replaced at most half of those that have succeeded since the end of some sample. The backlog
   * is then the rest of a burst, and refusing the few calls beside it would gain nothing. The estimate would also be
   * unreliable: the first samples of a burst include the loop that starts it and the growth of the congestion window.
   *
   * The length of the backlog cannot tell. It stays constant while a halved window drains, but also under a lasting
   * overload that has reached a limit on the unfinished calls.
   */
  #isShrinking(): boolean {
    let succeeded = this.#sample.calls;
    for (let i = this.#samples.length - 1; i >= 0; i--) {
      const { calls, arrivals } = this.#samples[i] as Period;
      if (this.#arrivals - arrivals <= succeeded / 2) return true;
      succeeded += calls;
    }
    return false;
  }

  #isStarved(nowMs: number): boolean {
    const refusedMs = this.#lastRefusalMs - this.#firstRefusalMs;
    return refusedMs >= this.#timeoutMs * STARVED_SHARE && this.#hasRecentRefusal(nowMs);
  }

  /** True if the store has refused a request so recently that it is probably still overloaded. */
  #hasRecentRefusal(nowMs: number): boolean {
    return this.#firstRefusalMs <= nowMs && nowMs - this.#lastRefusalMs <= REFUSAL_GAP_MS;
  }

  /**
   * The shortest time that the work takes by any estimate. The waiting calls may differ in size from the measured ones.
   */
  #drainMs({ calls, cost }: Work): number {
    let ms = Number.POSITIVE_INFINITY;
    for (const done of this.#estimates) ms = Math.min(ms, (done.ms * calls) / done.calls, (done.ms * cost) / done.cost);
    return ms;
  }
}

/**
 * Returns the latest samples, and the sum of all those without a stall. A backlog is overloaded only if it is too long
 * by each of them.
 *
 * The sum gives the mean rate, so a short dip refuses nothing, and the latest samples show a recovery at once. Older
 * samples must not count by themselves. The best of them is far above the mean if the rate varies, so the backlog would
 * admit calls that it has to refuse seconds later.
 */
function estimatesOf(samples: readonly Sample[]): Sample[] {
  const sum = { calls: 0, cost: 0, ms: 0 };
  for (const { calls, cost, ms } of samples) {
    if (ms >= STALL_MS) continue;
    sum.calls += calls;
    sum.cost += cost;
    sum.ms += ms;
  }
  const latest = samples.slice(-SAMPLES_MIN);
  return sum.calls === 0 ? latest : [sum, ...latest];
}

/**
 * Returns the refusal of a call that has had no effect, and that the cluster cannot serve in time. The error has no
 * stack frames, like one from a store. Capturing them would be most of the cost of a refusal, and an overloaded client
 * refuses most of its calls.
 */
export function overloaded(name: string, timeoutMs: number): BusyError {
  const details = { queue: 'overload', limit: timeoutMs, backoffMs: RETRY_AFTER_MS };
  const message = `Cannot ${name} within ${timeoutMs} ms: calls arrive faster than the cluster serves them`;
  const { stackTraceLimit } = Error;
  // Unlike an assignment, this does not throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', 0);
  const error = new BusyError(message, details);
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return error;
}

/**
 * Reports refusals. A call is refused without any I/O, so a program that repeats it without a pause would block the
 * event loop, and with it the responses that end the overload. After some refusals, the next ones therefore wait for a
 * turn of the event loop.
 */
export class Refusals {
  readonly #budget: TurnBudget;

  constructor(clock: Clock) {
    this.#budget = new TurnBudget(clock, REFUSALS_PER_TURN);
  }

  report(error: BusyError, reject: (error: Error) => void): void {
    const turn = this.#budget.spend();
    if (turn === undefined) reject(error);
    else void turn.then(() => reject(error));
  }
}
