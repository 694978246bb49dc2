/**
 * The reads of one peer that wait for a slow disk. Such a read pins nothing. When its bytes have arrived, it is evaluated again from the
 * start, on the state of the region at that time. All checks and the reading of the rows therefore still happen in one step, as they do for
 * a read that has waited for an entry in flight.
 */
import type { SimulationHooks } from '../../base/simulation.js';
import { REQUEST } from '../../engine/async/async-read.js';
import type { DiskReads } from '../../engine/async/disk-reads.js';
import type { PendingRequest } from '../write/write-queue.js';

export class DiskWaits {
  readonly #reads: DiskReads;
  readonly #simulation: SimulationHooks | undefined;
  readonly #waiting: Set<PendingRequest>;

  constructor(reads: DiskReads, simulation: SimulationHooks | undefined) {
    this.#reads = reads;
    this.#simulation = simulation;
    this.#waiting = new Set();
  }

  /** True if the request reads rows on this thread, and the disk is slow. */
  isUsedFor({ request: { call } }: PendingRequest): boolean {
    const readsRows = call.kind === 'get' || call.kind === 'scan' || call.kind === 'validate';
    return readsRows && this.#reads.isSlow;
  }

  /**
   * Calls `evaluate` now, and again after each fetch, until it returns or the read is removed. `evaluate` may throw only READ_DEFERRED,
   * and must then have had no effect on the read.
   */
  serve(read: PendingRequest, evaluate: (hasWaited: boolean) => void): void {
    let hasWaited = false;
    const outcome = this.#reads.newRead(REQUEST).run(() => {
      if (hasWaited && !this.#waiting.has(read)) return;
      evaluate(hasWaited);
      this.#waiting.delete(read);
    });
    if (!(outcome instanceof Promise)) return;
    hasWaited = true;
    this.#waiting.add(read);
    this.#simulation?.reach('read waits for the disk');
  }

  /** Removes and returns the reads for which `isOver` is true. They are not evaluated again. */
  removeIf(isOver: (read: PendingRequest) => boolean): PendingRequest[] {
    if (this.#waiting.size === 0) return [];
    const over = [...this.#waiting].filter(isOver);
    for (const read of over) this.#waiting.delete(read);
    return over;
  }
}
