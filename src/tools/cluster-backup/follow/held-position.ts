/**
 * Keeps the cluster's history after the end of the log, up to a limit. The limit has a timer of its own, because the
 * follow loop calls nothing while its target is down. A log beyond the limit has no gap for that reason alone: the
 * history window may still cover it.
 */

import type { Env, Timer } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { HistoryHold } from '../../../library/client/history-hold.js';

export class HeldPosition {
  readonly #clock: Env['clock'];
  readonly #maxLagMs: number;
  readonly #hold: HistoryHold;
  /** The checkpoint that the target has, in the cluster's wall time. */
  #storedMs: number;
  /** The cluster's wall time minus the monotonic clock. The follower's own wall clock may be wrong. */
  #leadMs: number;
  #timer: Timer | undefined;
  #isOverdue = false;
  #isReleased = false;

  /** Takes over `hold`. Until `setTime` is called, the lag counts from now. */
  constructor(clock: Env['clock'], hold: HistoryHold, storedMs: number, maxLagMs: number) {
    this.#clock = clock;
    this.#hold = hold;
    this.#maxLagMs = maxLagMs;
    this.#storedMs = storedMs;
    this.#leadMs = storedMs - clock.monotonicMs();
    this.#schedule();
  }

  /** Records the cluster's present wall time. */
  setTime(nowMs: number): void {
    this.#leadMs = nowMs - this.#clock.monotonicMs();
    this.#schedule();
  }

  /** Gives up the history before `version`, because the target has everything up to the checkpoint `storedMs`. */
  advance(version: number, storedMs: number): void {
    this.#hold.advance(version);
    this.#storedMs = storedMs;
    this.#schedule();
  }

  /** Adds the lapsed hold as the reason to an error that reports lost history. */
  explain(error: unknown): unknown {
    if (!this.#isOverdue || !hasCode(error, 'NOKV_HISTORY_GONE')) return error;
    const seconds = Math.round(this.#maxLagMs / 1000);
    const message = `${(error as NokvError).message}, which was more than ${seconds} s behind the cluster`;
    return new NokvError('NOKV_HISTORY_GONE', message, { hint: 'A higher --max-lag allows more' });
  }

  release(): void {
    this.#isReleased = true;
    this.#timer?.cancel();
    this.#hold.release();
  }

  #schedule(): void {
    if (this.#isReleased) return;
    this.#timer?.cancel();
    const lagMs = this.#clock.monotonicMs() + this.#leadMs - this.#storedMs;
    this.#isOverdue = lagMs >= this.#maxLagMs;
    if (this.#isOverdue) {
      this.#hold.release();
    } else {
      this.#hold.resume();
      const delayMs = Math.min(Math.ceil(this.#maxLagMs - lagMs), 2 ** 31 - 1);
      this.#timer = this.#clock.setTimer(delayMs, () => this.#schedule());
    }
  }
}
