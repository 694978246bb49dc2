/**
 * Limits the calls of one client that wait in the leaders' queues or hold a reservation. The requests of such a call bypass flow control
 * (`isKeepAlive`), because other calls may be waiting for its turn to end. The call therefore waits here instead, before it holds anything.
 */
import type { Clock } from '../../base/env.js';
import { LEASE_MS_MAX } from '../../rpc/messages/txn.js';
import { CLIENT_COST_MAX } from '../../rpc/request-cost.js';
import { RUNNING_MAX } from '../routing/call-queue.js';

/** One write counts with at most this size, so that a large one does not hold up all others. */
const SLOT_BYTES_MAX = CLIENT_COST_MAX / 4;
/** The interval at which the slots and the deadlines are checked while calls wait. */
const POLL_MS = 100;

interface Slot {
  readonly bytes: number;
  /** The monotonic time at which the slot is taken back. Its call may hang, wait for a stalled region, or await a call that waits here. */
  readonly untilMs: number;
}

interface Waiter {
  readonly bytes: number;
  readonly endMs: number;
  readonly resolve: (release: (() => void) | undefined) => void;
}

export class TurnSlots {
  readonly #clock: Clock;
  readonly #slots = new Set<Slot>();
  /** In the order of their arrival. */
  readonly #waiting = new Set<Waiter>();
  #bytes = 0;
  #isPolling = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits for a slot for a write of `bytes`. Resolves to a function that frees it, or to undefined at the monotonic time `endMs`. */
  take(bytes: number, endMs: number): Promise<(() => void) | undefined> {
    return new Promise((resolve) => {
      this.#waiting.add({ bytes: Math.min(bytes, SLOT_BYTES_MAX), endMs, resolve });
      this.#grant();
      if (!this.#isPolling) void this.#poll();
    });
  }

  #grant(): void {
    for (const waiter of this.#waiting) {
      if (this.#slots.size >= RUNNING_MAX || this.#bytes >= CLIENT_COST_MAX) return;
      const slot = { bytes: waiter.bytes, untilMs: this.#clock.monotonicMs() + LEASE_MS_MAX };
      this.#waiting.delete(waiter);
      this.#slots.add(slot);
      this.#bytes += slot.bytes;
      waiter.resolve(() => {
        this.#free(slot);
      });
    }
  }

  #free(slot: Slot): void {
    if (!this.#slots.delete(slot)) return;
    this.#bytes -= slot.bytes;
    this.#grant();
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting calls. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#waiting.size > 0) {
      await this.#clock.sleep(POLL_MS);
      const nowMs = this.#clock.monotonicMs();
      for (const waiter of this.#waiting) {
        if (waiter.endMs > nowMs) continue;
        this.#waiting.delete(waiter);
        waiter.resolve(undefined);
      }
      for (const slot of this.#slots) if (slot.untilMs <= nowMs) this.#free(slot);
    }
    this.#isPolling = false;
  }
}
