/**
 * The reads of one peer that wait for a slow disk. Such a read pins nothing. When its bytes have arrived, it is
 * evaluated again from the start, on the state of the region at that time. All checks and the reading of the rows
 * therefore still happen in one step, as they do for a read that has waited for an entry in flight.
 */

import type { SimulationHooks } from '../../../base/simulation.js';
import { type AsyncRead, REQUEST } from '../../../engine/async/async-read.js';
import type { DiskReads } from '../../../engine/async/disk-reads.js';
import type { PendingRequest } from '../write/write-requests.js';

export class DiskWaits {
  readonly #reads: DiskReads;
  readonly #simulation: SimulationHooks | undefined;
  readonly #waiting = new Map<PendingRequest, AsyncRead>();

  constructor(reads: DiskReads, simulation: SimulationHooks | undefined) {
    this.#reads = reads;
    this.#simulation = simulation;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** True if the request reads rows on this thread, and the disk is slow. */
  isUsedFor({ request: { call } }: PendingRequest): boolean {
    const readsRows = call.kind === 'get' || call.kind === 'scan' || call.kind === 'validate';
    return readsRows && this.#reads.isSlow;
  }

  /**
   * Calls `evaluate` now, and again after each fetch, until it returns or the read is removed. `evaluate` may throw
   * only READ_DEFERRED, and must then have had no effect on the read.
   */
  serve(read: PendingRequest, evaluate: (hasWaited: boolean) => void): void {
    let hasWaited = false;
    const fetches = this.#reads.newRead(REQUEST);
    const outcome = fetches.run(() => {
      if (fetches.isCancelled) return;
      evaluate(hasWaited);
      this.#waiting.delete(read);
    });
    if (!(outcome instanceof Promise)) return;
    hasWaited = true;
    read.request.trace?.enter('disk');
    this.#waiting.set(read, fetches);
    this.#simulation?.reach('read waits for the disk');
  }

  /**
   * Removes and returns the reads for which `isOver` is true. Their queued fetches are dropped. Otherwise the retries
   * of expired reads would lengthen the queue without bound, and every new read would expire behind them.
   */
  removeIf(isOver: (read: PendingRequest) => boolean): PendingRequest[] {
    const over: PendingRequest[] = [];
    for (const [read, fetches] of this.#waiting) {
      if (!isOver(read)) continue;
      fetches.isCancelled = true;
      this.#waiting.delete(read);
      over.push(read);
    }
    return over;
  }
}
