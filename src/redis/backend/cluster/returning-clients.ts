/**
 * Tracks the clients that send their next commands as soon as they have their replies.
 *
 * If the next batch started at the end of the last one, it would always miss these clients. They would form two groups
 * that take turns, and each command would wait for two batches. The scheduler therefore waits briefly for them. It does
 * not wait for any other client.
 */

import type { Clock } from '../../../base/env.js';
import type { Caller, Job } from './request.js';

/**
 * A client is expected only after it has returned in time this often in a row. A request handler that sends a few
 * commands in sequence would otherwise delay the other clients after its last one.
 */
const STREAK_MIN = 4;

/** The wait lasts at most this share of the last batch's duration. A wait below the minimum is skipped. */
const RETURN_SHARE = 1 / 2;
const RETURN_MS_MIN = 1;
const RETURN_MS_MAX = 25;
/**
 * A batch of reads needs no sync, so it takes about as long as its clients need to return on a busy machine. Its
 * messages cost as much as a hundred reads, so a longer wait pays, but only if there are many clients to gather.
 */
const READS_RETURN_SHARE = 2;
const READS_RETURN_MS_PER_CLIENT = 0.4;
const READS_RETURN_MS_MAX = 3;

/** Returns the longest wait for the clients of a batch that has taken `batchMs`, or 0 for no wait. */
export function returnMsOf(jobs: readonly Pick<Job, 'caller' | 'readsKeys'>[], batchMs: number): number {
  const readers = jobs.every((job) => job.readsKeys) ? new Set(jobs.map((job) => job.caller)).size : 0;
  const ms = Math.max(
    Math.min(RETURN_SHARE * batchMs, RETURN_MS_MAX),
    Math.min(READS_RETURN_SHARE * batchMs, READS_RETURN_MS_PER_CLIENT * readers, READS_RETURN_MS_MAX),
  );
  return ms >= RETURN_MS_MIN ? ms : 0;
}

export class ReturningClients {
  readonly #clock: Clock;
  /**
   * The monotonic time by which an answered client has to send again to be in time. It is removed when the client
   * sends.
   */
  readonly #dueMs = new WeakMap<Caller, number>();
  /** How often in a row a client has returned in time. */
  readonly #streaks = new WeakMap<Caller, number>();
  readonly #expected = new Set<Caller>();
  #onAllBack = (): void => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called when a client has commands that may start. */
  onReady(caller: Caller): void {
    const dueMs = this.#dueMs.get(caller);
    if (dueMs === undefined) return;
    this.#dueMs.delete(caller);
    const isInTime = this.#clock.monotonicMs() <= dueMs;
    this.#streaks.set(caller, isInTime ? (this.#streaks.get(caller) ?? 0) + 1 : 0);
    if (this.#expected.delete(caller) && this.#expected.size === 0) this.#onAllBack();
  }

  /**
   * Called when a batch no longer counts as in flight. Its answered clients are in time if they return within `ms`. The
   * promise resolves when all expected clients are back, which may never happen. Returns undefined if no client is
   * expected.
   */
  expect(jobs: readonly Job[], ms: number): Promise<void> | undefined {
    const dueMs = this.#clock.monotonicMs() + ms;
    this.#expected.clear();
    for (const caller of new Set(jobs.map((job) => job.caller))) {
      if (!caller.isIdle) continue;
      this.#dueMs.set(caller, dueMs);
      if ((this.#streaks.get(caller) ?? 0) >= STREAK_MIN) this.#expected.add(caller);
    }
    if (this.#expected.size === 0) return undefined;
    return new Promise((resolve) => (this.#onAllBack = resolve));
  }
}
