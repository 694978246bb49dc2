/**
 * Timestamps of the control plane, by way of any node. Those that are wanted in one turn are asked for together; nobody gets one that was
 * on its way before he asked.
 */
import type { Clock, Timer } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import type { TimestampCall } from '../../rpc/messages/calls.js';

interface Wanted {
  readonly above: number;
  readonly endMs: number;
  readonly resolve: (timestamp: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Who is less patient than others by so much does not wait as long as they do. */
const HURRY_MS = 100;
/** A reader that is older than this is told to the stores, so often. */
const HOLD_MS = 10_000;

export class Timestamps {
  readonly #clock: Clock;
  readonly #ask: (call: TimestampCall, endMs: number) => Promise<number>;
  #wanted: Wanted[];
  /** Of readers that go on, with the time since when by the monotonic clock. */
  readonly #readers: Map<object, { readonly timestamp: number; readonly sinceMs: number }>;
  #isHolding: boolean;

  constructor(clock: Clock, ask: (call: TimestampCall, endMs: number) => Promise<number>) {
    this.#clock = clock;
    this.#ask = ask;
    this.#wanted = [];
    this.#readers = new Map();
    this.#isHolding = false;
  }

  /** Later than all that were given out before this call, and than `above`. @throws (rejects) TimeoutError */
  next(above: number, endMs: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#wanted.push({ above, endMs, resolve, reject });
      if (this.#wanted.length === 1) void this.#clock.nextTurn().then(() => this.#askForAll());
    });
  }

  #askForAll(): void {
    const wanted = this.#wanted;
    this.#wanted = [];
    const above = wanted.reduce((most, one) => Math.max(most, one.above), 0);
    const endMs = wanted.reduce((last, one) => Math.max(last, one.endMs), -Infinity);
    const call = { kind: 'timestamp', count: wanted.length, above, oldest: this.#oldest } as const;
    const timers = wanted.filter((one) => one.endMs + HURRY_MS < endMs).map(this.#hurry);
    const asking = this.#ask(call, endMs).finally(() => {
      for (const timer of timers) timer.cancel();
    });
    asking.then(
      (first) => {
        wanted.forEach(({ resolve }, i) => {
          resolve(first + i);
        });
      },
      (error: unknown) => {
        for (const { reject } of wanted) reject(error);
      },
    );
  }

  readonly #hurry = ({ endMs, reject }: Wanted): Timer =>
    this.#clock.setTimer(Math.max(0, endMs - this.#clock.monotonicMs()), () => {
      reject(
        new TimeoutError('Cannot begin: the control plane does not answer', { outcome: 'none' }),
      );
    });

  /** 0: nobody reads for long. */
  get #oldest(): number {
    let oldest = Infinity;
    for (const { timestamp } of this.#readers.values()) oldest = Math.min(oldest, timestamp);
    return Number.isFinite(oldest) ? oldest : 0;
  }

  /** What can be read at a timestamp stays until `release`. */
  hold(reader: object, timestamp: number): void {
    this.#readers.set(reader, { timestamp, sinceMs: this.#clock.monotonicMs() });
    if (!this.#isHolding) void this.#holdOn();
  }

  release(reader: object): void {
    this.#readers.delete(reader);
  }

  /** Tells the stores now and then, as long as somebody reads. It does not keep the process alive. */
  async #holdOn(): Promise<void> {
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
