/**
 * A queue of calls that wait for their turn. Under lasting overload, a plain FIFO queue sends every call just before its deadline, so
 * the cluster works for callers that have given up, and writes end as `unknown`. This queue measures how fast it drains, and sheds
 * the excess before it is sent.
 *
 * A burst that drains within the timeout is never shed. Once calls would miss their deadlines, the queue counts as overloaded until
 * it is empty, and accepts only the calls that it can start within a quarter of their time.
 *
 * A stall is not overload: while no call succeeds, as during an election, calls wait as long as their deadlines allow.
 */
import { Fifo } from '../../base/fifo.js';
import { isNewWork } from '../../rpc/request-cost.js';
import type { PendingCall } from './pending-call.js';

/** The drain rate is the highest of the last SAMPLES_MAX samples. It is unknown until SAMPLES_MIN of them cover MEASURED_MS. */
const SAMPLE_MS = 250;
const SAMPLES_MIN = 2;
const MEASURED_MS = 1000;
const SAMPLES_MAX = 8;
/** The queue counts as stalled when no call has succeeded for this long, and for OVERLOAD_SHARE of the timeout. */
const STALL_MS = 1000;
/** Under overload, the share of its time that a call may wait, and the share of the timeout that it must have left when it starts. */
const OVERLOAD_SHARE = 1 / 4;
/** A call that reaches the head of the queue with less than this share of the timeout left shows that the queue is overloaded. */
const LATE_SHARE = 1 / 10;

/** An amount of work, or a rate of it per millisecond. */
interface Work {
  calls: number;
  cost: number;
}

/** The calls of one priority, in order of arrival, and their total. */
class WaitingCalls implements Work {
  calls = 0;
  cost = 0;
  readonly #fifo = new Fifo<PendingCall>();

  /** The oldest call that is not settled. */
  get head(): PendingCall | undefined {
    while (this.#fifo.first?.isSettled === true) this.shift();
    return this.#fifo.first;
  }

  push(pending: PendingCall): void {
    this.#fifo.push(pending);
    this.calls++;
    this.cost += pending.cost;
  }

  shift(): void {
    this.cost -= (this.#fifo.shift() as PendingCall).cost;
    this.calls--;
  }
}

export class Backlog {
  readonly #timeoutMs: number;
  /** The calls that finish work which has begun. They go first. */
  readonly #urgent = new WaitingCalls();
  readonly #ordinary = new WaitingCalls();
  #rates: Work[] = [];
  /** The work that has succeeded since `#sampleStartMs`. */
  #sample: Work = { calls: 0, cost: 0 };
  #sampleStartMs = 0;
  /** When the queue last stopped being empty. */
  #startMs = 0;
  #successMs = 0;
  #isOverloaded = false;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  get isEmpty(): boolean {
    return this.#urgent.calls + this.#ordinary.calls === 0;
  }

  /** The call that starts next. */
  get head(): PendingCall | undefined {
    return this.#urgent.head ?? this.#ordinary.head;
  }

  /** Queues a call. Returns false if the call must be refused instead. */
  offer(pending: PendingCall, nowMs: number): boolean {
    if (this.isEmpty) this.#restart(nowMs);
    const { isUrgent } = pending;
    if (this.#mayShed(pending, nowMs)) {
      const waitMs = this.#drainMs(this.#urgent) + (isUrgent ? 0 : this.#drainMs(this.#ordinary));
      const leftMs = pending.deadlineMs - nowMs;
      if (waitMs > this.#timeoutMs) this.#isOverloaded = true;
      if (this.#isOverloaded && waitMs > leftMs * OVERLOAD_SHARE) return false;
    }
    (isUrgent ? this.#urgent : this.#ordinary).push(pending);
    return true;
  }

  /** Removes the head. Requires that `head` has returned a call. */
  shift(): void {
    (this.#urgent.calls > 0 ? this.#urgent : this.#ordinary).shift();
  }

  /** True if the head must be refused, because it would probably be in flight at its deadline. */
  isTooLate(head: PendingCall, nowMs: number): boolean {
    if (!this.#mayShed(head, nowMs)) return false;
    const leftMs = head.deadlineMs - nowMs;
    if (leftMs < this.#timeoutMs * LATE_SHARE) this.#isOverloaded = true;
    return this.#isOverloaded && leftMs < this.#timeoutMs * OVERLOAD_SHARE;
  }

  /** Records the success of a call that competes with the calls in this queue. Requires that the queue is not empty. */
  recordSuccess({ cost }: PendingCall, nowMs: number): void {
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

  #restart(nowMs: number): void {
    this.#startMs = nowMs;
    this.#rates = [];
    this.#sample = { calls: 0, cost: 0 };
    this.#sampleStartMs = nowMs;
    this.#isOverloaded = false;
  }

  /** A write in doubt is never shed, because only a response can tell its outcome. */
  #mayShed({ call, write }: PendingCall, nowMs: number): boolean {
    if (this.#rates.length < SAMPLES_MIN || this.#sampleStartMs - this.#startMs < MEASURED_MS)
      return false;
    if (nowMs - this.#successMs >= Math.max(STALL_MS, this.#timeoutMs * OVERLOAD_SHARE))
      return false;
    return isNewWork(call) && !write.isInDoubt;
  }

  /** An optimistic estimate of the time that the work takes. The waiting calls may differ in size from the measured ones. */
  #drainMs({ calls, cost }: Work): number {
    let ms = Number.POSITIVE_INFINITY;
    for (const rate of this.#rates) ms = Math.min(ms, calls / rate.calls, cost / rate.cost);
    return ms;
  }
}
