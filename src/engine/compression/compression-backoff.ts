/**
 * Keeps the cost of incompressible data low. After a run of failed attempts, a writer tries to compress only a small
 * sample of its blocks or values, until one of them compresses again.
 */

import { FailureBackoff } from '../../base/failure-backoff.js';

/**
 * The length of the run. It is long enough that a mixture of compressible and incompressible data rarely produces it.
 */
const FAILURES_MAX = 16;
/** After the run, one in this many blocks or values is tried. */
const SAMPLE_INTERVAL = 16;

/**
 * Returns the most bytes that the compressed form of `length` bytes may take. It must save an eighth to be worth
 * decoding.
 */
export function compressedBytesMax(length: number): number {
  return length - (length >>> 3);
}

export class CompressionBackoff extends FailureBackoff {
  constructor() {
    super(FAILURES_MAX, SAMPLE_INTERVAL);
  }
}
