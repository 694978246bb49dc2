/**
 * The steps of one acquisition on the rows of a lock. A contender takes a free lock if the queue is empty. Otherwise it
 * draws the next ticket and waits, as in Lamport's bakery algorithm. lock-line.ts decides when each step runs.
 */

import { firstTicketOf, type Holder, type LockRows, type QueuePlace } from './lock-rows.js';

/** A dead waiter delays the queue for at most this long, whatever lease it has asked for. */
const QUEUE_TTL_MS_MAX = 10_000;
/** The limit on the clock's share of a token. It leaves room for increments, however wrong the clock is. */
const CLOCK_TOKEN_MAX = 2 ** 52;

/** What an acquisition writes: the value of a leader, and the length of the lease. */
export interface LockTerms {
  readonly value: string;
  readonly ttlMs: number;
}

export interface Grant {
  readonly holder: Holder;
  /** The monotonic time before the lease was written. The lease lasts at least `ttlMs` from then. */
  readonly sentMs: number;
}

export interface Refusal {
  readonly holder: Holder;
  /** The waiter that goes before the contender, or undefined if the contender is next. */
  readonly ahead: QueuePlace | undefined;
}

export class Contender {
  readonly #rows: LockRows;
  readonly #owner: string;
  #place: QueuePlace | undefined;
  /** The monotonic time at which the queue row must be written again. */
  #enqueueMs = Number.NEGATIVE_INFINITY;
  /** The claims whose write is in flight, has succeeded, or may have succeeded although it reported an error. */
  readonly #claims = new Set<Holder>();

  constructor(rows: LockRows) {
    this.#rows = rows;
    const word = (): string => rows.host.env.random.u32().toString(16).padStart(8, '0');
    this.#owner = word() + word() + word();
  }

  /**
   * Takes the lock if it is free and this contender is next. A failover can use up most of a new lease before its write
   * is acknowledged, and the contender then takes a fresh lease. @throws (rejects) the errors of the store
   */
  async attempt(terms: LockTerms): Promise<Grant | Refusal> {
    const result = await this.#takeIfNext(terms);
    const isStale = 'sentMs' in result && this.#nowMs() - result.sentMs > terms.ttlMs / 2;
    return isStale ? this.#takeIfNext(terms) : result;
  }

  async #takeIfNext({ value, ttlMs }: LockTerms): Promise<Grant | Refusal> {
    const state = await this.#rows.read();
    const { holder } = state;
    const isFree = state.lease === undefined;
    // The contender finds its own lease after a write whose outcome was unknown, or whose grant was not used.
    if (isFree || holder.owner !== this.#owner) {
      // Other waiters cannot see a place below the first ticket, so the contender queues again. Its old row expires.
      if (this.#place !== undefined && this.#place.ticket < firstTicketOf(holder)) this.#place = undefined;
      const ahead = await this.#rows.waiterBefore(this.#place, holder);
      if (!isFree || ahead !== undefined) return { holder, ahead };
    }
    const ticket = Math.max(holder.ticket, this.#place?.ticket ?? 0);
    const claim = { token: this.#tokenAfter(holder), ticket, owner: this.#owner, value };
    const sentMs = this.#nowMs();
    this.#claims.add(claim);
    if (await this.#rows.take(state, claim, ttlMs, this.#place)) {
      this.#place = undefined;
      return { holder: claim, sentMs };
    }
    this.#claims.delete(claim);
    return { holder, ahead: undefined };
  }

  /**
   * The stored token alone guarantees that tokens increase. The wall time in microseconds keeps them increasing when
   * the holder row is set back or lost, as after a restore, or an export and import.
   */
  #tokenAfter({ token }: Holder): number {
    return Math.max(token + 1, Math.min(this.#rows.host.env.clock.nowMs() * 1000, CLOCK_TOKEN_MAX));
  }

  /**
   * Joins the queue, or renews the queue row if that is due. A waiter whose row has expired gets its old place back.
   */
  async keepPlace({ holder, ahead }: Refusal, terms: LockTerms): Promise<void> {
    if (this.#place === undefined) {
      const ticket = Math.max(holder.ticket, ahead?.ticket ?? 0) + 1;
      this.#place = this.#rows.placeOf(ticket, this.#owner);
      this.#enqueueMs = Number.NEGATIVE_INFINITY;
    }
    const sentMs = this.#nowMs();
    if (sentMs < this.#enqueueMs) return;
    const ttlMs = Math.min(terms.ttlMs, QUEUE_TTL_MS_MAX);
    await this.#rows.enqueue(this.#place, ttlMs);
    this.#enqueueMs = sentMs + ttlMs / 4;
  }

  /**
   * Removes the queue row and the lease of this contender, so that other waiters need not wait for their expiry. Never
   * rejects, because a row that cannot be removed expires.
   *
   * All writes start synchronously, so `close` can call this method just before the store rejects new writes. The store
   * orders them after an acquisition that is still in flight. The release of a claim that has not succeeded has no
   * effect.
   */
  async withdraw(): Promise<void> {
    const writes = Array.from(this.#claims, (claim) => this.#rows.release(claim));
    if (this.#place !== undefined) writes.push(this.#rows.dequeue(this.#place));
    this.#claims.clear();
    this.#place = undefined;
    await Promise.allSettled(writes);
  }

  #nowMs(): number {
    return this.#rows.host.env.clock.monotonicMs();
  }
}
