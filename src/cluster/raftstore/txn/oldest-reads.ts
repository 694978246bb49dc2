/**
 * Tracks the oldest read timestamp that clients have reported during the last minute. The safe point must stay below
 * it, so that running transactions keep the versions that they read.
 */

const KEPT_MS = 60_000;
const STEP_MS = 1_000;

export class OldestReads {
  /** The minimum reported in each second, oldest second first. */
  #marks: { readonly ms: number; oldest: number }[] = [];
  readonly #sinceMs: number;
  readonly #keptMs: number;
  readonly #waitMs: number;

  /**
   * `nowMs` is monotonic, here and in all methods. A report counts for `keptMs`, and `at` has no answer for the first
   * `waitMs`.
   */
  constructor(nowMs: number, keptMs = KEPT_MS, waitMs = keptMs) {
    this.#waitMs = waitMs;
    this.#keptMs = keptMs;
    this.#sinceMs = nowMs;
  }

  /** Records a report. `oldest` is 0 if the reporter has no running read. */
  record(nowMs: number, oldest: number): void {
    if (oldest === 0) return;
    const last = this.#marks.at(-1);
    if (last !== undefined && nowMs - last.ms < STEP_MS) {
      last.oldest = Math.min(last.oldest, oldest);
      return;
    }
    this.#marks = this.#marks.filter(({ ms }) => nowMs - ms <= this.#keptMs + STEP_MS);
    this.#marks.push({ ms: nowMs, oldest });
  }

  /**
   * Returns the oldest read timestamp, or 0 if there is none. Returns undefined during the first minute of a term,
   * because a read that was reported only to the previous leader may still be running.
   */
  at(nowMs: number): number | undefined {
    if (nowMs - this.#sinceMs <= this.#waitMs + STEP_MS) return undefined;
    const recent = this.#marks.filter(({ ms }) => nowMs - ms <= this.#keptMs + STEP_MS);
    return recent.reduce((least, { oldest }) => Math.min(least || oldest, oldest), 0);
  }
}
