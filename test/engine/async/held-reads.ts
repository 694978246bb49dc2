/** Holds the asynchronous reads of a simulated disk until a test lets them finish. */

import type { DiskReads } from '../../../src/engine/async/disk-reads.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';

/** Resolves when all pending microtasks have run. */
export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class HeldReads {
  /** The sizes of all reads that were started. */
  readonly sizes: number[] = [];
  readonly #fs: MemFs;
  readonly #held: (() => void)[] = [];

  constructor(fs: MemFs) {
    this.#fs = fs;
    fs.onAsyncRead = (complete, bytes) => {
      this.sizes.push(bytes);
      this.#held.push(complete);
    };
  }

  get count(): number {
    return this.#held.length;
  }

  /** Completes the reads that are held now, and waits for what follows from them. */
  async step(): Promise<void> {
    for (const complete of this.#held.splice(0)) complete();
    await nextTurn();
  }

  /**
   * Completes reads until no more are started. Returns the number of steps, each of which stands for one latency of the
   * disk.
   */
  async finish(): Promise<number> {
    let steps = 0;
    for (await nextTurn(); this.count > 0; steps++) await this.step();
    return steps;
  }

  /** Stops holding reads. */
  async release(): Promise<void> {
    this.#fs.onAsyncRead = undefined;
    await this.step();
  }
}

/** Makes a database regard its disk as slow. `read` must read from the disk each time. */
export function slowDown(fs: MemFs, reads: DiskReads, read: () => unknown): void {
  fs.simulatedReadMs = 50;
  for (let i = 0; i < 10 && !reads.isSlow; i++) read();
  if (!reads.isSlow) throw new Error('the reads have not reached the disk');
  fs.blockingReads = 0;
}
