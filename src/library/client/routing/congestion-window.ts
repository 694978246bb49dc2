/**
 * The congestion window of a client for one region on one store: the cost of the requests that may be in flight. A
 * store has to receive a request before it can refuse it, so clients that simply retried would keep an overloaded store
 * busy with refusals. Each region has its own window, so that the requests to a region without progress do not hold up
 * those to the others.
 *
 * The window follows TCP. It doubles with each round trip until the first sign of congestion, halves with each such
 * sign, and otherwise grows slowly. The signs are a refusal, and a response that has waited in a queue for a good part
 * of the timeout. If the store refuses even a single request, the window closes for a backoff.
 */

import type { Random } from '../../../base/env.js';
import { KIB } from '../../../base/limits.js';
import { backoffMs, withJitter } from '../../../base/time/backoff.js';
import { CLIENT_COST_MAX } from '../../../cluster/rpc/request-cost.js';

const FIRST_COST = 512 * KIB;
/** The growth per round trip after the first sign of congestion, unless one request costs more. */
const STEP_COST = 32 * KIB;
/**
 * A round trip that exceeds the shortest one by this share of the timeout is a sign of congestion. Reads and writes
 * have separate shortest round trips, because only a write waits for replication and a sync. One read would otherwise
 * make all later writes to slow disks look queued, and each of their round trips would halve the window.
 */
const DELAY_SHARE = 1 / 10;
/** A window that has sent nothing for this long is dropped, and the next call starts with a new one. */
const IDLE_MS = 5000;
const PAUSE_MS_MIN = 20;
export const PAUSE_MS_MAX = 2000;
/**
 * The refusal of a large request costs the store more, so the first pause grows by a millisecond for this much cost.
 */
const COST_PER_PAUSE_MS = KIB;

/** A request, as far as a window knows it. */
export interface WindowEntry {
  readonly cost: number;
  readonly isRead: boolean;
  /** When the current attempt entered the window, or undefined if it takes no room there. */
  enteredWindowMs: number | undefined;
}

export class CongestionWindow {
  readonly #random: Random;
  readonly #delayMsMax: number;
  #shortestReadMs = Number.POSITIVE_INFINITY;
  #shortestWriteMs = Number.POSITIVE_INFINITY;
  /** The number and the cost of the requests in flight. */
  #count = 0;
  #cost = 0;
  #costMax = FIRST_COST;
  /** When the window was last halved. A request that was sent before then says nothing new. */
  #halvedMs = Number.NEGATIVE_INFINITY;
  /** The number of pauses since the last success. */
  #pauses = 0;
  #lastSentMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(timeoutMs: number, random: Random) {
    this.#random = random;
    this.#delayMsMax = timeoutMs * DELAY_SHARE;
  }

  hasRoom({ cost }: WindowEntry, nowMs: number): boolean {
    return nowMs >= this.#pausedUntilMs && (this.#cost === 0 || this.#cost + cost <= this.#costMax);
  }

  isIdle(nowMs: number): boolean {
    return this.#count === 0 && nowMs - this.#lastSentMs > IDLE_MS;
  }

  onSent(pending: WindowEntry, nowMs: number): void {
    pending.enteredWindowMs = nowMs;
    this.#count++;
    this.#lastSentMs = nowMs;
    this.#cost += pending.cost;
  }

  /** Takes a request out of the window, if it is there. */
  release(pending: WindowEntry): void {
    if (pending.enteredWindowMs === undefined) return;
    pending.enteredWindowMs = undefined;
    this.#count--;
    this.#cost -= pending.cost;
  }

  /** The window is adjusted only with `isLimiting`, which says that it holds other requests back. */
  onSuccess(pending: WindowEntry, nowMs: number, isLimiting: boolean): void {
    const tookMs = nowMs - (pending.enteredWindowMs as number);
    if (pending.isRead) this.#shortestReadMs = Math.min(this.#shortestReadMs, tookMs);
    else this.#shortestWriteMs = Math.min(this.#shortestWriteMs, tookMs);
    this.#pauses = 0;
    if (isLimiting) {
      const shortestMs = pending.isRead ? this.#shortestReadMs : this.#shortestWriteMs;
      if (tookMs - shortestMs > this.#delayMsMax) this.#halve(pending, nowMs);
      else this.#grow(pending.cost);
    }
    this.release(pending);
  }

  #grow(cost: number): void {
    const isSlowStart = this.#halvedMs === Number.NEGATIVE_INFINITY;
    const growth = isSlowStart ? cost : (cost * Math.max(cost, STEP_COST)) / Math.max(cost, this.#costMax);
    this.#costMax = Math.min(CLIENT_COST_MAX, this.#costMax + growth);
  }

  #halve(pending: WindowEntry, nowMs: number): void {
    if ((pending.enteredWindowMs as number) < this.#halvedMs) return;
    this.#costMax = Math.min(this.#costMax, this.#cost) / 2;
    this.#halvedMs = nowMs;
  }

  onOverload(pending: WindowEntry, nowMs: number): void {
    this.#halve(pending, nowMs);
    this.release(pending);
    if (this.#cost > 0) return;
    const firstMs = PAUSE_MS_MIN + pending.cost / COST_PER_PAUSE_MS;
    const pauseMs = backoffMs(++this.#pauses, firstMs, PAUSE_MS_MAX);
    this.#pausedUntilMs = nowMs + withJitter(pauseMs, this.#random);
  }
}
