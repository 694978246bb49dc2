/**
 * The FIFO queue of stalled writes. While it is not empty, the write queue (write-queue.ts) appends every new write to it. The
 * writes are retried in order whenever their obstacle may have gone, and the first that still cannot be placed blocks the rest.
 *
 * A write stalls because there is no room, because an ingest holds the queue, or because a transaction has reserved one of its keys.
 * Writes take effect in the order of the calls, also across keys, so a write never passes a stalled one. The exceptions are the commit
 * of a transaction with a reservation, and the renewal of a lock, which has the age 0. These rules keep the queue moving:
 *
 * - Such commits go to the front, oldest first, and wait only for older reservations, so no cycle of waits can form.
 * - No reservation begins while a write waits for another one. Writes thus pass between two holders, and wait for one lease at most.
 * - A reservation ends with its lease, because the holder may hang, or await a write that is in this queue.
 */
import type { Clock } from '../../base/env.js';
import { BusyError } from '../../base/errors.js';
import { GIB } from '../../base/limits.js';
import type { KeyBuffer } from '../key.js';
import type { Waiter, WriteCounters } from './write-queue-host.js';

/** The maximum total size of the stalled writes. */
const BYTES_MAX = GIB;
/** The interval at which leases are checked while a write waits for a reservation. */
const POLL_MS = 50;
const NOTHING = (): undefined => undefined;

/** The keys that one transaction reserves (txn/reservation.ts). */
export interface ReservedKeys {
  /** Unique among the reservations. An older transaction has a lower number. */
  readonly age: number;
  /** The end of the lease on the monotonic clock. */
  readonly untilMs: number;
  coversKey(key: KeyBuffer): boolean;
  /** True if any encoded key in [lower, upper) is reserved. */
  coversRange(lower: Uint8Array, upper: Uint8Array): boolean;
}

export class WriteWaiters {
  readonly #clock: Clock;
  readonly #counters: WriteCounters;
  readonly #waiting: Waiter[] = [];
  #bytes = 0;
  #stallStartMs = 0;
  /** The first waiter holds the queue: see `hold`. */
  #isHeld = false;
  /** The reservations that are in force. */
  readonly #reserved = new Set<ReservedKeys>();
  /** Each function begins a reservation whose earlier writes have all been placed. */
  readonly #starting: (() => void)[] = [];
  #isBlocked = false;
  #isPolling = false;

  constructor(clock: Clock, counters: WriteCounters) {
    this.#clock = clock;
    this.#counters = counters;
  }

  get count(): number {
    return this.#waiting.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get hasReservations(): boolean {
    return this.#reserved.size > 0;
  }

  /** True if the first waiter waits for a reservation. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /**
   * Queues a write of `bytes`. `place` retries it, and returns undefined while it has to wait. The commit of a transaction with a
   * reservation passes its `age`. @throws BusyError
   */
  add(bytes: number, place: () => Promise<void> | undefined, age = Infinity): Promise<void> {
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
      const waiting = this.#waiting;
      let at = age === Infinity ? waiting.length : Number(this.#isHeld);
      while (at < waiting.length && (waiting[at] as Waiter).age < age) at++;
      waiting.splice(at, 0, { bytes, age, place, resolve, reject });
      if (age !== Infinity) this.resume();
    });
  }

  /** Puts a step that writes nothing at the end of the queue. */
  #addStep(place: Waiter['place'], reject: Waiter['reject']): void {
    this.#waiting.push({ bytes: 0, age: Infinity, place, resolve: NOTHING, reject });
    if (this.#waiting.length === 1) this.resume();
  }

  /** See WriteQueue.reserve. */
  reserve(keys: ReservedKeys): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#addStep(() => {
        this.#starting.push(() => {
          this.#reserved.add(keys);
          resolve();
        });
        return Promise.resolve();
      }, reject);
    });
  }

  release(keys: ReservedKeys): void {
    this.#reserved.delete(keys);
    this.resume();
  }

  /** True if a reservation that is older than `age` covers a write. This also ends the reservations whose lease is over. */
  isReserved(covers: (keys: ReservedKeys) => boolean, age = Infinity): boolean {
    const nowMs = this.#clock.monotonicMs();
    for (const keys of this.#reserved) {
      if (keys.untilMs <= nowMs) this.#reserved.delete(keys);
      else if (keys.age < age && covers(keys)) return true;
    }
    return false;
  }

  /** Records that the write which is being placed has to wait for a reservation. */
  block(): void {
    this.#isBlocked = true;
    if (!this.#isPolling) void this.#poll();
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting writers. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#isBlocked) {
      await this.#clock.sleep(POLL_MS);
      this.resume();
    }
    this.#isPolling = false;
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
      this.#addStep(place, reject);
    });
  }

  /** Retries the waiting writes, because room may have become available or a reservation may have ended. */
  resume(): void {
    this.#isBlocked = false;
    let placed = 0;
    while (placed < this.#waiting.length && this.#placeWaiter(this.#waiting[placed] as Waiter))
      placed++;
    // Remove them with one splice. A shift for each would take quadratic time on a long queue.
    for (const waiter of this.#waiting.splice(0, placed)) this.#bytes -= waiter.bytes;
    if (!this.isBlocked) for (const start of this.#starting.splice(0)) start();
    if (this.#waiting.length === 0 && this.#stallStartMs > 0) {
      this.#counters.stallMs += this.#clock.monotonicMs() - this.#stallStartMs;
      this.#stallStartMs = 0;
    }
  }

  /** Retries one waiter. Returns false if it still has to wait. */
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
    this.#isHeld = this.#isBlocked = false;
    for (const start of this.#starting.splice(0)) start();
  }

  #rejectFrom(start: number, error: unknown): void {
    const rejected = this.#waiting.splice(start);
    this.#bytes = 0;
    for (const waiter of rejected) waiter.reject(error);
  }

  /** Resolves when all current waiters have left the queue, however many arrive in the meantime. */
  async passed(): Promise<void> {
    if (this.#waiting.length === 0) return;
    await new Promise<void>((resolve) => {
      const pass = (): Promise<void> => {
        resolve();
        return Promise.resolve();
      };
      this.#addStep(pass, () => resolve());
    });
  }
}
