/**
 * Checks ReadIndex results: the index must cover everything that any node knew to be committed when the read was
 * requested. A lease-based read has a weaker guarantee (docs/internals/raft-core.md, "Reads by lease"): it must cover
 * what was known two election timeouts plus the maximum age of a message earlier.
 */

import type { Counts } from './counts.js';
import { Violation } from './violation.js';

export class ReadChecks {
  readonly #counts: Counts;
  /** The lowest index that each read may return, by read number. */
  readonly #floors: number[] = [];
  /** The highest commit index at each tick. */
  readonly #history: number[] = [0];

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  /** Records the highest commit index before tick `now`. */
  tick(now: number, commitMax: number): void {
    this.#history[now] = commitMax;
  }

  /**
   * Registers a read and returns its context. `ticks` is how stale a lease-based read may be, and 0 for other reads.
   */
  asked(now: number, commitMax: number, ticks: number): Uint8Array {
    this.#floors.push(ticks === 0 ? commitMax : (this.#history[Math.max(0, now - ticks)] ?? 0));
    const context = new Uint8Array(4);
    new DataView(context.buffer).setUint32(0, this.#floors.length - 1);
    return context;
  }

  answered(id: number, index: number, context: Uint8Array): void {
    const number = new DataView(context.buffer, context.byteOffset).getUint32(0);
    const floor = this.#floors[number];
    this.#counts.reads++;
    if (floor !== undefined && index >= floor) return;
    throw new Violation(
      'linearizable-read',
      `node ${id}: read ${number} is answered at ${index}; ${floor ?? 'nothing'} was committed before`,
    );
  }
}
