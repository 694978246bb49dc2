/**
 * Limits the calls of one client that wait in the leaders' queues or hold a reservation. The requests of such a call
 * bypass flow control (`isKeepAlive`), because other calls may be waiting for its grant to end. The call therefore
 * waits here instead, before it holds anything.
 *
 * The calls that wait for a stalled region or a lasting lock would take all slots, and starve the calls of other
 * regions. Each region therefore has its own line. A free slot goes to the region that has the fewest, and a region
 * gets its first slot even beyond the limits.
 *
 * The waiters of a line form a backlog (routing/backlog.ts), by which contended-writes.ts refuses the plain writes that
 * would wait too long.
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import type { Clock } from '../../../base/env.js';
import { LEASE_MS_MAX } from '../../../cluster/rpc/messages/txn.js';
import { CLIENT_COST_MAX } from '../../../cluster/rpc/request-cost.js';
import { Backlog } from '../routing/backlog.js';
import type { ContextEnv } from '../routing/call-context.js';
import { RUNNING_MAX } from '../routing/call-queue.js';

/** One write counts with at most this size, so that a large one does not hold up all others. */
const SLOT_BYTES_MAX = CLIENT_COST_MAX / 4;
/** The interval at which the slots and the deadlines are checked while calls wait. */
const POLL_MS = 100;

interface Slot {
  readonly bytes: number;
  /**
   * The monotonic time at which the slot is taken back. Its call may hang, wait for a stalled region, or await a call
   * that waits here.
   */
  readonly untilMs: number;
}

interface Waiter {
  readonly bytes: number;
  readonly endMs: number;
  readonly resolve: (release: (() => void) | undefined) => void;
}

interface Line {
  readonly slots: Set<Slot>;
  /** In the order of their arrival. */
  readonly waiting: Set<Waiter>;
  readonly backlog: Backlog;
}

export class GrantSlots {
  readonly #clock: Clock;
  readonly #checksInvariants: boolean;
  readonly #timeoutMs: number;
  /** The lines that have a slot or a waiter, by region id. */
  readonly #lines = new Map<number, Line>();
  #count = 0;
  #bytes = 0;
  #isPolling = false;

  constructor(env: ContextEnv, timeoutMs: number) {
    this.#clock = env.clock;
    this.#checksInvariants = checksInvariants(env);
    this.#timeoutMs = timeoutMs;
  }

  /**
   * False if a write that has lost in this region, with `leftMs` until its deadline, would have to wait too long for a
   * slot.
   */
  admits(regionId: number, leftMs: number): boolean {
    return this.#lines.get(regionId)?.backlog.admits(leftMs, this.#clock.monotonicMs()) !== false;
  }

  /**
   * Waits for a slot for a write of `bytes` that has lost in this region. Resolves to a function that frees the slot,
   * or to undefined at the monotonic time `endMs`.
   */
  take(regionId: number, bytes: number, endMs: number): Promise<(() => void) | undefined> {
    return new Promise((resolve) => {
      const line = this.#lineOf(regionId);
      // A backlog divides by costs, so none may be 0.
      const waiter = { bytes: Math.max(1, Math.min(bytes, SLOT_BYTES_MAX)), endMs, resolve };
      line.waiting.add(waiter);
      line.backlog.add(1, waiter.bytes, this.#clock.monotonicMs());
      this.#grant();
      if (!this.#isPolling) void this.#poll();
    });
  }

  #lineOf(regionId: number): Line {
    let line = this.#lines.get(regionId);
    if (line === undefined) {
      line = { slots: new Set(), waiting: new Set(), backlog: new Backlog(this.#timeoutMs) };
      this.#lines.set(regionId, line);
    }
    return line;
  }

  /** Returns the line that has a waiter and the fewest slots. It also forgets the lines that are no longer used. */
  #nextLine(): Line | undefined {
    let next: Line | undefined;
    for (const [regionId, line] of this.#lines) {
      if (line.waiting.size + line.slots.size === 0) this.#lines.delete(regionId);
      if (line.waiting.size > 0 && line.slots.size < (next?.slots.size ?? Infinity)) next = line;
    }
    return next;
  }

  #grant(): void {
    if (this.#checksInvariants) this.#checkCounts();
    for (;;) {
      const line = this.#nextLine();
      const isFull = this.#count >= RUNNING_MAX || this.#bytes >= CLIENT_COST_MAX;
      if (line === undefined || (isFull && line.slots.size > 0)) return;
      const waiter = line.waiting.values().next().value as Waiter;
      const slot = { bytes: waiter.bytes, untilMs: this.#clock.monotonicMs() + LEASE_MS_MAX };
      dequeue(line, waiter);
      line.slots.add(slot);
      this.#count++;
      this.#bytes += slot.bytes;
      waiter.resolve(() => {
        // A call that has kept its slot until its deadline has waited for a lock or an outage, which is no measure of
        // the capacity.
        const nowMs = this.#clock.monotonicMs();
        if (line.slots.has(slot) && nowMs < waiter.endMs) line.backlog.recordSuccess(slot.bytes, nowMs);
        this.#free(line, slot);
      });
    }
  }

  #free(line: Line, slot: Slot): void {
    if (!line.slots.delete(slot)) return;
    this.#count--;
    this.#bytes -= slot.bytes;
    this.#grant();
  }

  /** Asserts that the counts match the slots and the waiters. A leak would block or refuse calls for good. */
  #checkCounts(): void {
    let [count, bytes] = [0, 0];
    for (const { slots, waiting, backlog } of this.#lines.values()) {
      assert(backlog.calls === waiting.size, 'grant slots: admission control sees each waiter');
      count += slots.size;
      for (const slot of slots) bytes += slot.bytes;
    }
    assert(count === this.#count && bytes === this.#bytes, 'grant slots: each slot has a holder');
  }

  /** Unlike a timer, the sleep keeps the process alive for the waiting calls. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#nextLine() !== undefined) {
      await this.#clock.sleep(POLL_MS);
      const nowMs = this.#clock.monotonicMs();
      for (const line of this.#lines.values()) {
        for (const waiter of line.waiting) {
          if (waiter.endMs > nowMs) continue;
          dequeue(line, waiter);
          waiter.resolve(undefined);
        }
        for (const slot of line.slots) if (slot.untilMs <= nowMs) this.#free(line, slot);
      }
    }
    this.#isPolling = false;
  }
}

function dequeue({ waiting, backlog }: Line, waiter: Waiter): void {
  waiting.delete(waiter);
  backlog.remove(1, waiter.bytes);
}
