/**
 * Proves that a cluster has not been put back to an older copy since the witness was created, without writing to it.
 * Such a rollback restarts every store, so it is enough that some store has kept running from each check to the next.
 */

import type { Clock } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import type { Nodes } from '../../library/client/routing/nodes.js';

export class RestartWitness {
  readonly #clock: Clock;
  readonly #nodes: Nodes;
  /** The monotonic time up to which the proof reaches. */
  #provenMs: number;

  constructor(clock: Clock, nodes: Nodes) {
    this.#clock = clock;
    this.#nodes = nodes;
    this.#provenMs = clock.monotonicMs();
  }

  /** The time since the last successful check. A rolling restart passes only if checks happen during it. */
  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#provenMs;
  }

  /** Resolves to false if all stores that answer have restarted. @throws (rejects) TimeoutError if none answers */
  async check(): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    const hasRun = await this.#nodes.hasStoreRunSince(this.#provenMs);
    if (hasRun === undefined) {
      const message = 'Cannot check the history of the cluster: no store answers';
      throw new TimeoutError(message, { outcome: 'none' });
    }
    if (hasRun) this.#provenMs = Math.max(this.#provenMs, nowMs);
    return hasRun;
  }
}
