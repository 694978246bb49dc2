/**
 * The FIFO queue of the writes that cannot enter a group yet. The header of write-queue.ts lists the reasons. Writes
 * must take effect in the order of their calls, also across keys, so while this queue is not empty, the write queue
 * appends every new write to it. `resume` retries the writes in order whenever an obstacle may have gone, and stops at
 * the first write that still cannot be placed. The state of the queue is therefore that of its first waiter:
 *
 *                      +--> stalled: no room in memory or on disk ---- background work ends ---+
 *   +-------+  a write +--> blocked: a transaction reserves a key ---- release, lease, yield --+  +--------+
 *   | empty |----------+--> held:    an ingest needs a fixed lastSeq - the ingest ends --------+->| resume |
 *   +-------+  waits   +--> paused:  a few syncs, or one turn -------- the wait is over -------+  +--------+
 *       ^              ^                                                                            |   |
 *       |              +--------------------------- a waiter cannot be placed ----------------------+   |
 *       +------------------------------------------ all waiters are placed -----------------------------+
 *
 * A pause is brief, and the metrics do not count it as a stall. A retry evaluates the write again from the start, so
 * a needless `resume` is harmless, and no decision from before the wait is reused.
 *
 * Two kinds of write may pass the others: the commit of a transaction with a reservation, and the renewal of a lock,
 * which has the age 0. Neither passes an active hold. These rules keep reservations from stopping the queue:
 *
 * - Such commits go to the front, oldest first, and wait only for older reservations, so no cycle of waits can form.
 * - No reservation begins while a write waits for another reservation. The waiting writes therefore proceed between
 *   two holders, and cannot starve.
 * - A reservation ends with its lease, because the holder may hang. It may yield earlier if the holder has made a write
 *   that is in this queue, because the holder may await that write (concurrency/reservation.ts).
 */

import { rejectedWith } from '../../base/arguments/checks.js';
import type { Env } from '../../base/env.js';
import { BusyError } from '../../base/errors.js';
import { GIB, KIB, MIB } from '../../base/limits.js';
import type { ReservedKeys } from '../concurrency/reservation.js';
import { nothingWritten } from '../core/nothing-written.js';
import type { Waiter, WriteCounters } from './write-queue-host.js';

/** The maximum total size of the stalled writes. */
const BYTES_MAX = GIB;
/** The interval at which leases are checked while a write waits for a reservation. */
const POLL_MS = 50;
/** A stall for a reservation is logged if it lasts this long. */
const LONG_STALL_MS = 1000;
/** The queue pauses after this many rows of derived batches. */
const ROWS_PER_TURN = 4096;
/** The weight of a row that has not waited. Its caller may be a long loop, during which no timer can renew a lock. */
const WEIGHT_AT_CALL = 8;
/** The memory that the writes of one turn of the event loop may take while they wait for syncs. */
const BURST_BYTES_MAX = 32 * MIB;
/** The approximate heap size of a waiter, without its keys and values. */
const WAITER_BYTES = KIB;
const NO_CALLERS: readonly object[] = [];
const NOTHING = (): undefined => undefined;

export type WaitersEnv = Pick<Env, 'clock' | 'log' | 'asyncContext'>;

export class WriteWaiters {
  readonly #env: WaitersEnv;
  readonly #counters: WriteCounters;
  readonly #waiting: Waiter[] = [];
  #bytes = 0;
  /** The monotonic time at which the current stall began. */
  #stallStartMs: number | undefined = undefined;
  /** The parts of the current stall in which the writes waited for a reservation, and for an ingest. */
  #stallWaits = { lock: 0, queue: 0 };
  /** The monotonic time at which the stalled writes were last retried. */
  #retriedMs = 0;
  #rowsSincePause = 0;
  #isPaused = false;
  /** The syncs for which the first waiter has paused. */
  #awaited: Promise<void> | undefined = undefined;
  #isResuming = false;
  /** The memory of the writes that have begun to wait for syncs in this turn of the event loop. */
  #burstBytes = 0;
  readonly #onBurst: () => void;
  /** True while the first waiter is an active hold. See `hold`. */
  #isHeld = false;
  /** The reservations that are in force. */
  readonly #reserved = new Set<ReservedKeys>();
  /**
   * The reservations that have yielded, each with the functions that settle the withheld results of its holder's
   * writes.
   */
  readonly #yielded = new Map<ReservedKeys, (() => void)[]>();
  /** Each function begins a reservation whose earlier writes have all been placed. */
  readonly #starting: (() => void)[] = [];
  /** The reservation that the first waiter waits for. */
  #blocker: ReservedKeys | undefined = undefined;
  /** The monotonic time since which the first waiter has waited for one reservation or another. */
  #blockedSinceMs: number | undefined = undefined;
  #isPolling = false;

  /**
   * `onBurst` must end the pause by blocking. No sync can complete during a loop of unawaited writes, which would all
   * pile up here.
   */
  constructor(env: WaitersEnv, counters: WriteCounters, onBurst: () => void) {
    this.#onBurst = onBurst;
    this.#env = env;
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

  /** True while an ingest holds the queue. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** True if the first waiter waits for a reservation. */
  get isBlocked(): boolean {
    return this.#blocker !== undefined;
  }

  /** True if the first waiter waits only for the end of a pause. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Returns true if the derived batch that is being placed has to wait for the next turn of the event loop. */
  mustPause(): boolean {
    return (this.#isPaused = this.#rowsSincePause >= ROWS_PER_TURN);
  }

  /** Records that the write which is being placed has to wait for `syncs`. If they fail, so do the waiting writes. */
  pauseFor(syncs: Promise<void>): void {
    this.#isPaused = true;
    this.#awaited = syncs;
    syncs.then(
      () => this.#awaited === syncs && this.resume(),
      (error: unknown) => this.#awaited === syncs && this.reject(nothingWritten(error)),
    );
  }

  /**
   * Retries the writes that wait for syncs. It does nothing inside a retry, because that would place some writes twice.
   */
  endPause(): void {
    if (this.#awaited !== undefined && !this.#isResuming) this.resume();
  }

  /** Counts the rows of a derived batch that has been placed. */
  countWork(rows: number): void {
    this.#rowsSincePause += this.#waiting.length === 0 ? WEIGHT_AT_CALL * rows : rows;
    if (this.#rowsSincePause < ROWS_PER_TURN) return;
    void this.#env.clock.nextTurn().then(() => {
      this.#rowsSincePause = 0;
      if (this.#isPaused) this.resume();
    });
  }

  /**
   * Queues a write of `bytes`. `place` retries it, and returns undefined while it has to wait. The commit of a
   * transaction with a reservation passes its `age`. @throws BusyError
   */
  add(bytes: number, place: () => Promise<void> | undefined, age = Infinity, callers = this.#callers()): Promise<void> {
    if (this.#bytes + bytes > BYTES_MAX && this.#waiting.length > 0) {
      throw new BusyError('Cannot write: too many writes wait for room', {
        queue: 'writes',
        limit: BYTES_MAX,
        backoffMs: 100,
      });
    }
    const sinceMs = this.#env.clock.monotonicMs();
    if (this.#waiting.length === 0 && !this.#isPaused) this.#beginStall();
    this.#bytes += bytes;
    return new Promise<void>((resolve, reject) => {
      const waiting = this.#waiting;
      let at = age === Infinity ? waiting.length : Number(this.#isHeld);
      while (at < waiting.length && (waiting[at] as Waiter).age < age) at++;
      waiting.splice(at, 0, { bytes, age, place, resolve, reject, sinceMs, callers });
      if (age !== Infinity) this.resume();
      if (this.#awaited !== undefined) this.#countBurst(bytes + WAITER_BYTES);
    });
  }

  #countBurst(bytes: number): void {
    if (this.#burstBytes === 0) void this.#env.clock.nextTurn().then(() => (this.#burstBytes = 0));
    this.#burstBytes += bytes;
    if (this.#burstBytes > BURST_BYTES_MAX) this.#onBurst();
  }

  /** Puts a step that writes nothing at the end of the queue. */
  #addStep(place: Waiter['place'], reject: Waiter['reject'], resolve: Waiter['resolve'] = NOTHING): void {
    this.#waiting.push({
      bytes: 0,
      age: Infinity,
      place,
      resolve,
      reject,
      sinceMs: this.#env.clock.monotonicMs(),
      callers: this.#callers(),
    });
    if (this.#waiting.length === 1) this.resume();
  }

  #callers(): readonly object[] {
    return this.#env.asyncContext?.tags() ?? NO_CALLERS;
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
    this.#endYield(keys);
    this.resume();
  }

  /**
   * Returns a reservation that is older than `age` and covers a write. This also ends the reservations whose lease is
   * over.
   */
  findBlocker(covers: (keys: ReservedKeys) => boolean, age = Infinity): ReservedKeys | undefined {
    const nowMs = this.#env.clock.monotonicMs();
    for (const keys of this.#reserved) {
      if (keys.untilMs <= nowMs) this.#reserved.delete(keys);
      else if (keys.age < age && covers(keys)) return keys;
    }
    return undefined;
  }

  /** Records that the write which is being placed has to wait for `blocker`. */
  block(blocker: ReservedKeys): void {
    this.#blocker = blocker;
    if (this.#blockedSinceMs === undefined) {
      this.#blockedSinceMs = this.#env.clock.monotonicMs();
      this.#counters.reservationStalls++;
    }
    if (!this.#isPolling) void this.#poll();
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting writers. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.isBlocked || this.#yielded.size > 0) {
      await this.#env.clock.sleep(POLL_MS);
      const nowMs = this.#env.clock.monotonicMs();
      this.#offerYield(nowMs);
      this.resume();
      for (const keys of this.#yielded.keys()) if (keys.untilMs <= nowMs) this.#endYield(keys);
    }
    this.#isPolling = false;
  }

  #offerYield(nowMs: number): void {
    const blocker = this.#blocker;
    if (blocker === undefined) return;
    const own = this.#waiting.find(({ callers }) => callers.includes(blocker));
    if (own === undefined || !blocker.yieldsToOwnWrite(nowMs - own.sinceMs)) return;
    this.#reserved.delete(blocker);
    this.#yielded.set(blocker, []);
  }

  #endYield(keys: ReservedKeys): void {
    const withheld = this.#yielded.get(keys) ?? [];
    this.#yielded.delete(keys);
    for (const settle of withheld) settle();
  }

  /** Returns the result of a waiter. It settles late if the reservation of the waiter's caller has yielded. */
  #resultOf({ callers }: Waiter, done: Promise<void>): Promise<void> {
    for (const [keys, withheld] of this.#yielded) {
      if (!callers.includes(keys)) continue;
      const ended = new Promise<void>((resolve) => withheld.push(resolve));
      return done.finally(() => ended);
    }
    return done;
  }

  /**
   * Called when no write waits for a reservation. It starts the next reservations, and accounts for the stall that has
   * ended.
   */
  #onUnblocked(waiters: number): void {
    for (const start of this.#starting.splice(0)) start();
    if (this.#blockedSinceMs === undefined) return;
    const ms = this.#env.clock.monotonicMs() - this.#blockedSinceMs;
    this.#blockedSinceMs = undefined;
    this.#counters.reservationStallMs += ms;
    if (ms < LONG_STALL_MS) return;
    this.#env.log.write('warn', 'writes waited for a slow transaction on a hot key', {
      ms: Math.round(ms),
      writes: waiters,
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
      this.#addStep(place, reject);
    });
  }

  /** Retries the waiting writes, because room may have become available or a reservation may have ended. */
  resume(): void {
    const [wasPaused, bytes] = [this.#isPaused, this.#bytes];
    this.#countStallWait();
    this.#isPaused = false;
    this.#blocker = this.#awaited = undefined;
    this.#isResuming = true;
    let placed = 0;
    while (placed < this.#waiting.length && this.#placeWaiter(this.#waiting[placed] as Waiter)) placed++;
    this.#isResuming = false;
    // Remove them with one splice. A shift for each would take quadratic time on a long queue.
    for (const waiter of this.#waiting.splice(0, placed)) this.#bytes -= waiter.bytes;
    if (!this.isBlocked) this.#onUnblocked(placed + this.#waiting.length);
    if (this.#waiting.length === 0 || this.isPaused) this.#endStall(bytes);
    else if (wasPaused) this.#beginStall();
  }

  #beginStall(): void {
    this.#stallStartMs = this.#retriedMs = this.#env.clock.monotonicMs();
    this.#stallWaits = { lock: 0, queue: 0 };
    this.#counters.stalls++;
  }

  #countStallWait(): void {
    if (this.#stallStartMs === undefined) return;
    const nowMs = this.#env.clock.monotonicMs();
    if (this.isBlocked) this.#stallWaits.lock += nowMs - this.#retriedMs;
    else if (this.#isHeld) this.#stallWaits.queue += nowMs - this.#retriedMs;
    this.#retriedMs = nowMs;
  }

  /** `bytes` is the size of the writes that have waited. */
  #endStall(bytes: number): void {
    if (this.#stallStartMs === undefined) return;
    const ms = this.#env.clock.monotonicMs() - this.#stallStartMs;
    const { lock, queue } = this.#stallWaits;
    this.#counters.stallMs += ms;
    // In the rest of the time, the writes have waited for a flush or a compaction.
    this.#counters.slow.addOwn('stall', ms, { lock, queue, disk: ms - lock - queue }, bytes);
    this.#stallStartMs = undefined;
  }

  /** Retries one waiter. Returns false if it still has to wait. */
  #placeWaiter(waiter: Waiter): boolean {
    let done: Promise<void> | undefined;
    try {
      done = waiter.place();
    } catch (error) {
      done = rejectedWith(error);
    }
    if (done === undefined) return false;
    const result = this.#resultOf(waiter, done);
    // If this write has made the queue fail, the waiter is already rejected, and nothing else would handle the result.
    result.catch(NOTHING);
    waiter.resolve(result);
    return true;
  }

  /**
   * Rejects the waiting writes. An active hold stays until its owner ends it, because the owner relies on nothing else
   * being written.
   */
  reject(error: unknown): void {
    this.#rejectFrom(this.#isHeld ? 1 : 0, error);
    this.resume();
  }

  /** Rejects all waiters, including a hold, after the write queue has failed permanently. */
  rejectAll(error: unknown): void {
    const waiters = this.#waiting.length;
    this.#rejectFrom(0, error);
    this.#isHeld = this.#isPaused = false;
    this.#blocker = this.#awaited = undefined;
    this.#onUnblocked(waiters);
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
      this.#addStep(
        () => Promise.resolve(),
        () => resolve(),
        resolve,
      );
    });
  }
}
