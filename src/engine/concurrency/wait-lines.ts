/**
 * The wait queues for hot keys within one process. A managed transaction (attempts.ts) that has had a conflict waits
 * for a grant on its keys, and then runs again without a rival. Embedded and cluster transactions share this code. See
 * docs/internals/waiting.md.
 *
 * A grant is only advice, and every commit is validated as usual. These rules keep the lines moving:
 *
 * - A ticket gets all its keys at once, and holds none while it waits, so there is no deadlock.
 * - Lines are ordered by the age of their tickets, and a ticket keeps its age when it waits again, so none starves.
 * - A transaction that has not waited for a key yields to the holder of that key: its commit fails with a conflict.
 * - The holder's function has a lease, because it may hang, or wait for a transaction that is in line behind it.
 */

import type { Clock } from '../../base/env.js';

/**
 * One conflict makes a transaction wait for at most this many of the keys that it has written, and as many that it has
 * read.
 */
export const CONTENDED_KEYS_MAX = 100;
/** A lease lasts this long, plus a multiple of the time that the function took in an earlier attempt. */
const LEASE_MS_MIN = 500;
const LEASE_FACTOR = 3;
/** The interval at which leases are checked while a ticket waits. */
const POLL_MS = 50;

/** Returns the lease of a function that has taken `attemptMs` in an earlier attempt. */
export const leaseMsFor = (attemptMs: number): number => LEASE_MS_MIN + LEASE_FACTOR * attemptMs;

export interface LinePlace {
  readonly age: number;
  readonly keys: readonly string[];
  /** Ends the wait. */
  readonly start: () => void;
  /** The end of the lease on the monotonic clock. */
  untilMs: number;
}

interface Line {
  holder: LinePlace | undefined;
  /** Oldest first. */
  readonly waiting: LinePlace[];
}

/** The lines of one database or client. Keys are strings that identify rows. Callers use it through a Ticket. */
export class WaitLines {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  /** Only keys with a holder or a waiter have a line. */
  readonly #lines = new Map<string, Line>();
  readonly #holders = new Set<LinePlace>();
  #waiting = 0;
  #lastAge = 0;
  #isPolling = false;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'sleep'>) {
    this.clock = clock;
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  nextAge(): number {
    return ++this.#lastAge;
  }

  /** True if the key has a holder or a waiter. */
  has(key: string): boolean {
    return this.#lines.has(key);
  }

  isHeld(key: string): boolean {
    return this.#lines.get(key)?.holder !== undefined;
  }

  /** Returns true if the grant has started at once. */
  join(place: LinePlace): boolean {
    for (const key of place.keys) {
      let line = this.#lines.get(key);
      if (line === undefined) this.#lines.set(key, (line = { holder: undefined, waiting: [] }));
      line.waiting.splice(line.waiting.findLastIndex(({ age }) => age < place.age) + 1, 0, place);
    }
    this.#waiting++;
    this.#grant(place);
    if (!this.#isPolling) void this.#poll();
    return this.#holders.has(place);
  }

  /** Does nothing if the grant has already ended. */
  release(place: LinePlace): void {
    if (!this.#holders.delete(place)) return;
    for (const key of place.keys) this.#lineOf(key).holder = undefined;
    this.#advance(place.keys);
  }

  /** Ends the wait of all tickets in these lines, without giving them a grant. */
  dissolve(keys: Iterable<string>): void {
    const places = new Set([...keys].flatMap((key) => this.#lines.get(key)?.waiting ?? []));
    const affected = new Set([...places].flatMap((place) => place.keys));
    for (const key of affected) {
      const { holder, waiting } = this.#lineOf(key);
      this.#lines.set(key, { holder, waiting: waiting.filter((place) => !places.has(place)) });
    }
    this.#waiting -= places.size;
    for (const place of places) place.start();
    this.#advance(affected);
  }

  #advance(keys: Iterable<string>): void {
    for (const key of keys) {
      const { holder, waiting } = this.#lineOf(key);
      if (waiting[0] !== undefined) this.#grant(waiting[0]);
      else if (holder === undefined) this.#lines.delete(key);
    }
  }

  #grant(place: LinePlace): void {
    const lines = place.keys.map((key) => this.#lineOf(key));
    if (lines.some(({ holder, waiting }) => holder !== undefined || waiting[0] !== place)) return;
    for (const line of lines) line.holder = line.waiting.shift();
    this.#holders.add(place);
    this.#waiting--;
    place.start();
  }

  #lineOf(key: string): Line {
    return this.#lines.get(key) as Line;
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting callers. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#waiting > 0) {
      await this.clock.sleep(POLL_MS);
      const nowMs = this.clock.monotonicMs();
      for (const place of [...this.#holders]) if (place.untilMs <= nowMs) this.release(place);
    }
    this.#isPolling = false;
  }
}

/** The place of one caller in the lines, through all its attempts. */
export class Ticket {
  /**
   * The queues of the defined collections whose clears the transaction has waited for. It waits once for each, so it
   * cannot starve.
   */
  awaitedQueues: Set<object> | undefined = undefined;
  readonly #lines: WaitLines;
  /** The keys to wait for. Undefined before the first conflict. */
  #keys: Set<string> | undefined = undefined;
  #age: number;
  #place: LinePlace | undefined = undefined;
  #hasQueued = false;
  #mayRetry = false;
  #startedMs = 0;
  /** It does not grow with later attempts, whose time may include a wait for this very lease. */
  #leaseMs = 0;

  /** `age` comes from `lines.nextAge`. Without it, the ticket gets its age when it first waits. */
  constructor(lines: WaitLines, age = 0) {
    this.#lines = lines;
    this.#age = age;
  }

  /** True if the latest `waitForGrant` has had to wait for another ticket. */
  get hasQueued(): boolean {
    return this.#hasQueued;
  }

  /** False for the last attempt. */
  get mayRetry(): boolean {
    return this.#mayRetry;
  }

  /** False if `mustYield` is false for every key, which is the common case. The last attempt never yields. */
  get mayHaveToYield(): boolean {
    return this.#mayRetry && !this.#lines.isEmpty;
  }

  /**
   * True if a commit that writes the key must fail with a conflict, because it would overtake the holder of that key.
   */
  mustYield(key: string): boolean {
    return this.#mayRetry && this.#lines.isHeld(key) && this.#keys?.has(key) !== true;
  }

  /** Adds a key to those that `waitForGrant` waits for. */
  want(key: string): void {
    (this.#keys ??= new Set()).add(key);
  }

  /**
   * Resolves when this ticket holds all its keys, or when its lines are dissolved. The caller must then call `leave`.
   */
  waitForGrant(): Promise<void> | undefined {
    if (this.#keys === undefined) return undefined;
    const keys = [...this.#keys];
    const age = (this.#age ||= this.#lines.nextAge());
    return new Promise((start) => {
      this.#place = { age, keys, start, untilMs: Infinity };
      this.#hasQueued = !this.#lines.join(this.#place);
    });
  }

  /** Starts the lease, before the caller's function runs. `mayRetry` is false for the last attempt. */
  startLease(mayRetry: boolean): void {
    this.#mayRetry = mayRetry;
    this.#startedMs = this.#lines.clock.monotonicMs();
    if (this.#place !== undefined) this.#place.untilMs = this.#startedMs + this.#leaseMs;
  }

  /**
   * Called when the function has ended. The grant then lasts until `leave`, because a commit makes progress by itself.
   */
  stopLease(): void {
    this.#leaseMs ||= leaseMsFor(this.#lines.clock.monotonicMs() - this.#startedMs);
    if (this.#place !== undefined) this.#place.untilMs = Infinity;
  }

  /** Called after a timeout of the cluster. The callers in line would otherwise time out one after another. */
  dissolveLines(): void {
    if (this.#keys !== undefined) this.#lines.dissolve(this.#keys);
  }

  /** Ends the grant, if there is one. */
  leave(): void {
    if (this.#place !== undefined) this.#lines.release(this.#place);
    this.#place = undefined;
  }
}
