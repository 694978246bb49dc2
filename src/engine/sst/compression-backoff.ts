/**
 * Keeps the cost of incompressible data low. After a run of failed attempts, a writer tries to compress only a small sample of its
 * blocks or values, until one of them compresses again. The decisions depend only on the data, so they are deterministic.
 */

/** The length of the run. It is long enough that a mixture of compressible and incompressible data rarely produces it. */
const FAILURES_MAX = 16;
/** After the run, one in this many blocks or values is tried. */
const SAMPLE_INTERVAL = 16;

/** Returns the most bytes that the compressed form of `length` bytes may take. It must save an eighth to be worth decoding. */
export function compressedBytesMax(length: number): number {
  return length - (length >>> 3);
}

export class CompressionBackoff {
  #failures = 0;
  #skipsLeft = 0;

  /** Decides for the next block or value. After true, the caller reports the result with `record`. */
  shouldTry(): boolean {
    if (this.#skipsLeft === 0) return true;
    this.#skipsLeft--;
    return false;
  }

  record(isCompressed: boolean): void {
    this.#failures = isCompressed ? 0 : Math.min(this.#failures + 1, FAILURES_MAX);
    if (this.#failures === FAILURES_MAX) this.#skipsLeft = SAMPLE_INTERVAL - 1;
  }
}
