/**
 * Provides snapshots that are valid in all regions, for batches that read several regions. They are timestamps from PD,
 * so this class also tracks whether PD is available. While it is not, scheduler.ts keeps single-region commands
 * running.
 */

import { hasCode, type NokvError } from '../../../base/errors.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import { type ClusterCalls, isSnapshotUnavailable } from '../../../library/client/cluster-calls.js';

/** PD counts as unavailable if it gives no timestamp within this time, unless it is known to be slow. */
const TIMEOUT_MS = 500;
/** The timeout of each probe while PD is unavailable. */
const PROBE_MS = 1_000;

export class SharedSnapshots {
  readonly #calls: ClusterCalls;
  #isUnavailable = false;
  #isProbing = false;
  /** How long `next` waits for PD. */
  #patienceMs: number = TIMEOUT_MS;

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  get isUnavailable(): boolean {
    return this.#isUnavailable;
  }

  /**
   * Returns a snapshot of the present, or undefined if the cluster has a single region. @throws (rejects) PdUnavailable
   */
  async next(): Promise<ReadSnapshot | undefined> {
    try {
      return await this.#request(this.#patienceMs);
    } catch (error) {
      this.#isUnavailable = true;
      if (!this.#isProbing) void this.#probe();
      throw new PdUnavailable(error);
    }
  }

  /**
   * Requests a snapshot, and allows the next request twice as long as this one took. With a fixed limit and a slow PD,
   * a command would be held and released forever: PD answers `untilAvailable`, but never `next`. The default timeout
   * is that of any client call.
   */
  async #request(timeoutMs?: number): Promise<ReadSnapshot | undefined> {
    const startMs = this.#calls.nowMs();
    const snapshot = await this.#calls.snapshot(timeoutMs, { canRecover: true });
    this.#isUnavailable = false;
    this.#patienceMs = Math.max(TIMEOUT_MS, 2 * (this.#calls.nowMs() - startMs));
    return snapshot;
  }

  /** Probes PD until it responds. */
  async #probe(): Promise<void> {
    this.#isProbing = true;
    while (this.#isUnavailable && !this.#calls.isClosed) await this.#request(PROBE_MS).catch(() => undefined);
    this.#isProbing = false;
  }

  /** Resolves when PD responds. @throws (rejects) TimeoutError after the timeout of a client call */
  async untilAvailable(): Promise<void> {
    await this.#request();
  }
}

/** Thrown when no cross-region snapshot can be taken, because PD does not respond. */
export class PdUnavailable extends Error {
  readonly error: unknown;

  constructor(error: unknown) {
    super('PD is unavailable, so there is no snapshot for several regions');
    this.error = error;
  }
}

/** True if a call has had no effect, and may succeed with a later snapshot. */
export function needsNewSnapshot(error: unknown): boolean {
  const isRefused = isSnapshotUnavailable(error) || hasCode(error, 'NOKV_CHANGED');
  return isRefused && (error as NokvError).outcome === 'none';
}
