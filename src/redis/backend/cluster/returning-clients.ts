/**
 * Tracks the clients that send their next commands as soon as they have their replies.
 *
 * If the next batch started at the end of the last one, it would always miss these clients. They would form two groups that take turns, and
 * each command would wait for two batches. The scheduler therefore waits briefly for them. It does not wait for any other client.
 */
import type { Clock } from '../../../base/env.js';
import type { Caller, Job } from './request.js';

export class ReturningClients {
  readonly #clock: Clock;
  /** The monotonic time at which the last batch of a client has ended, until that client sends again. */
  readonly #answeredAtMs = new WeakMap<Caller, number>();
  /** The most recent delay between the end of a client's batch and its next command. */
  readonly #returnMs = new WeakMap<Caller, number>();
  readonly #expected = new Set<Caller>();
  #onAllBack = (): void => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called when a client has commands that may start. */
  onReady(caller: Caller): void {
    const answeredAtMs = this.#answeredAtMs.get(caller);
    if (answeredAtMs === undefined) return;
    this.#answeredAtMs.delete(caller);
    this.#returnMs.set(caller, this.#clock.monotonicMs() - answeredAtMs);
    if (this.#expected.delete(caller) && this.#expected.size === 0) this.#onAllBack();
  }

  /**
   * Called when a batch no longer counts as in flight. It expects the answered clients of `jobs` whose last delay was at most `ms`, and no
   * others. The promise resolves when all of them are back, which may never happen. Returns undefined if no client is expected.
   */
  expect(jobs: readonly Job[], ms: number): Promise<void> | undefined {
    const nowMs = this.#clock.monotonicMs();
    this.#expected.clear();
    for (const caller of new Set(jobs.map((job) => job.caller))) {
      if (!caller.isIdle) continue;
      this.#answeredAtMs.set(caller, nowMs);
      if ((this.#returnMs.get(caller) ?? Infinity) <= ms) this.#expected.add(caller);
    }
    if (this.#expected.size === 0) return undefined;
    return new Promise((resolve) => (this.#onAllBack = resolve));
  }
}
