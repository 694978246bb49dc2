/**
 * The reservations that the owner has granted to a member's transactions (owner/grants.ts). A grant has the id of the
 * request that obtained it.
 *
 * A transaction's function may await a write of its own that the grant stalls. The grant then yields, by the rules of
 * engine/concurrency/reservation.ts: the member releases it, and withholds the result of that write until the lease
 * would have ended.
 */

import type { Env } from '../../../base/env.js';
import { GRACE_MS, type Reservation } from '../../../engine/concurrency/reservation.js';
import { KIND_RELEASE } from '../protocol.js';
import { Places } from './places.js';
import type { Requests } from './requests.js';

interface Grant {
  readonly id: number;
  /** True once the owner has reported that this grant holds back the member's writes. */
  isBlocking: boolean;
  hasYielded: boolean;
}

export class HeldGrants {
  readonly places: Places;
  readonly #env: Env;
  readonly #requests: Requests;
  readonly #held = new Map<object, Grant>();

  constructor(env: Env, requests: Requests) {
    this.#env = env;
    this.#requests = requests;
    this.places = new Places(env.clock, requests);
  }

  has(reservation: Reservation): boolean {
    return this.#held.has(reservation);
  }

  add(reservation: Reservation, id: number): void {
    this.#held.set(reservation, { id, isBlocking: false, hasYielded: false });
    this.places.startLease(reservation);
  }

  /** Forgets a grant that a commit ends, and frees its place. Returns its id, or 0 if the reservation has none. */
  take(reservation: Reservation | undefined): number {
    if (reservation === undefined) return 0;
    this.places.leave(reservation);
    const grant = this.#held.get(reservation);
    if (grant === undefined) return 0;
    this.#held.delete(reservation);
    return grant.hasYielded ? 0 : grant.id;
  }

  release(reservation: Reservation): void {
    this.#sendRelease(this.take(reservation));
  }

  /** A later owner does not know the grant, and ignores the message. */
  #sendRelease(id: number): void {
    if (id !== 0) this.#requests.channel?.begin(KIND_RELEASE).varint(id);
  }

  onBlocking(id: number): void {
    for (const grant of this.#held.values()) grant.isBlocking ||= grant.id === id;
  }

  /**
   * Returns the promise for the caller of a write. It differs from `done` only in the function of a transaction with a
   * grant.
   */
  guard(done: Promise<void>): Promise<void> {
    if (this.#held.size === 0) return done;
    const own = this.#env.asyncContext?.tags().find((tag) => this.#held.has(tag));
    return own === undefined ? done : this.#yieldIfStalled(own as Reservation, done);
  }

  async #yieldIfStalled(reservation: Reservation, done: Promise<void>): Promise<void> {
    const { clock } = this.#env;
    const grant = this.#held.get(reservation) as Grant;
    const isCurrent = (): boolean => this.#held.get(reservation) === grant;
    const sinceMs = clock.monotonicMs();
    const check = (): void => {
      if (!isCurrent() || grant.hasYielded) return;
      grant.hasYielded = grant.isBlocking && reservation.yieldsToOwnWrite(clock.monotonicMs() - sinceMs);
      if (grant.hasYielded) {
        this.#sendRelease(grant.id);
        this.places.leave(reservation);
      } else {
        timer = clock.setTimer(GRACE_MS, check);
      }
    };
    let timer = clock.setTimer(GRACE_MS, check);
    const isWithheld = (): boolean => grant.hasYielded && isCurrent() && reservation.untilMs > clock.monotonicMs();
    try {
      await done;
    } finally {
      timer.cancel();
      while (isWithheld()) await clock.sleep(GRACE_MS);
    }
  }
}
