/**
 * Limits the cost of an optional attempt that keeps failing. After a run of failures, only a sample of the attempts is
 * made, until one of them succeeds. The decisions depend only on the results, so they are deterministic.
 */
export class FailureBackoff {
  readonly #failuresMax: number;
  readonly #interval: number;
  #failures = 0;
  #skipsLeft = 0;

  /** After `failuresMax` failures in a row, one in `interval` attempts is made. */
  constructor(failuresMax: number, interval: number) {
    this.#failuresMax = failuresMax;
    this.#interval = interval;
  }

  /** Decides for the next attempt. After true, the caller reports the result with `record`. */
  shouldTry(): boolean {
    if (this.#skipsLeft === 0) return true;
    this.#skipsLeft--;
    return false;
  }

  record(hasSucceeded: boolean): void {
    this.#failures = hasSucceeded ? 0 : Math.min(this.#failures + 1, this.#failuresMax);
    this.#skipsLeft = this.#failures === this.#failuresMax ? this.#interval - 1 : 0;
  }
}
