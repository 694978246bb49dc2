/**
 * The FIFO queue of stalled writes. While it is not empty, the write queue (write-queue.ts) appends every new write to it. The
 * writes are retried in order whenever room may have become available, and the first that still does not fit blocks the rest.
 */
import type { Clock } from '../../base/env.js';
import { BusyError } from '../../base/errors.js';
import { GIB } from '../../base/limits.js';
import type { Waiter, WriteCounters } from './write-queue-host.js';

/** The maximum total size of the stalled writes. */
const BYTES_MAX = GIB;

export class WriteWaiters {
  readonly #clock: Clock;
  readonly #counters: WriteCounters;
  readonly #waiting: Waiter[];
  #bytes: number;
  /** The number of waiters that have left the queue since it was created. */
  #gone: number;
  #stallStartMs: number;
  /** The first waiter holds the queue: see `hold`. */
  #isHeld: boolean;

  constructor(clock: Clock, counters: WriteCounters) {
    this.#clock = clock;
    this.#counters = counters;
    this.#waiting = [];
    this.#bytes = 0;
    this.#gone = 0;
    this.#stallStartMs = 0;
    this.#isHeld = false;
  }

  get count(): number {
    return this.#waiting.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Queues a write of `bytes`. `place` retries it, and returns undefined while there is no room. @throws BusyError */
  add(bytes: number, place: () => Promise<void> | undefined): Promise<void> {
    if (this.#bytes + bytes > BYTES_MAX && this.#waiting.length > 0) {
      throw new BusyError('Cannot write: too many writes wait for room', {
        queue: 'writes',
        limit: BYTES_MAX,
        backoffMs: 100,
      });
    }
    if (this.#waiting.length === 0) {
      this.#stallStartMs = this.#clock.monotonicMs();
      this.#counters.stalls++;
    }
    this.#bytes += bytes;
    return new Promise<void>((resolve, reject) => {
      this.#waiting.push({ bytes, place, resolve, reject });
    });
  }

  /** See WriteQueue.hold. */
  hold(): Promise<() => void> {
    let isOver = false;
    return new Promise((resolve, reject) => {
      const place = (): Promise<void> | undefined => {
        this.#isHeld = !isOver;
        if (isOver) return Promise.resolve();
        resolve(() => {
          isOver = true;
          this.resume();
        });
        return undefined;
      };
      this.#waiting.push({ bytes: 0, place, resolve: () => undefined, reject });
      if (this.#waiting.length === 1) this.resume();
    });
  }

  /** Retries the waiting writes, because room may have become available. */
  resume(): void {
    let placed = 0;
    while (placed < this.#waiting.length && this.#placeWaiter(this.#waiting[placed] as Waiter))
      placed++;
    // Remove them with one splice. A shift for each would take quadratic time on a long queue.
    for (const waiter of this.#waiting.splice(0, placed)) this.#bytes -= waiter.bytes;
    this.#gone += placed;
    if (this.#waiting.length === 0 && this.#stallStartMs > 0) {
      this.#counters.stallMs += this.#clock.monotonicMs() - this.#stallStartMs;
      this.#stallStartMs = 0;
    }
  }

  /** Retries one waiter. Returns false if there is still no room for it. */
  #placeWaiter(waiter: Waiter): boolean {
    try {
      const done = waiter.place();
      if (done === undefined) return false;
      waiter.resolve(done);
    } catch (error) {
      waiter.reject(error);
    }
    return true;
  }

  /**
   * Rejects the waiting writes. An active hold stays until its owner ends it, because the owner relies on nothing else being
   * written.
   */
  reject(error: unknown): void {
    this.#rejectFrom(this.#isHeld ? 1 : 0, error);
    this.resume();
  }

  /** Rejects all waiters, including a hold, after the write queue has failed permanently. */
  rejectAll(error: unknown): void {
    this.#rejectFrom(0, error);
  }

  #rejectFrom(start: number, error: unknown): void {
    const rejected = this.#waiting.splice(start);
    this.#bytes = 0;
    this.#gone += rejected.length;
    for (const waiter of rejected) waiter.reject(error);
  }

  /** Resolves when all current waiters have left the queue, however many arrive in the meantime. */
  async passed(): Promise<void> {
    const last = this.#gone + this.#waiting.length;
    while (this.#gone < last) await this.#clock.nextTurn();
  }
}
