/** A latency histogram with power-of-two buckets, for the stats object and Prometheus. Recording does not allocate. */

/**
 * The upper bounds of the buckets in milliseconds, doubling from 16 us to 18 minutes. A longer duration falls in no
 * bucket.
 */
export const DURATION_BOUNDS_MS: readonly number[] = Array.from({ length: 27 }, (_, i) => (16 * 2 ** i) / 1000);

const FIRST_MS = 0.016;
const UNITS_MAX = 2 ** 31;

/** The JSON form of a histogram. */
export interface DurationMetrics {
  readonly count: number;
  readonly total_ms: number;
  /** The count of each non-empty bucket, keyed by its upper bound in milliseconds. */
  readonly buckets: Readonly<Record<string, number>>;
}

export class DurationHistogram {
  readonly #counts = new Float64Array(DURATION_BOUNDS_MS.length + 1);
  #totalMs = 0;

  /** Records one duration. A negative duration, caused by a clock step, counts as 0. */
  record(ms: number): void {
    const units = Math.min(UNITS_MAX, Math.ceil(ms / FIRST_MS));
    const bucket = units <= 1 ? 0 : Math.min(DURATION_BOUNDS_MS.length, 32 - Math.clz32(units - 1));
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
    this.#totalMs += Math.max(0, ms);
  }

  /** Adds the count of each bucket to `sums`, and extends `sums` up to the last bucket that is not empty. */
  addCountsTo(sums: number[]): void {
    const length = this.#counts.findLastIndex((count) => count > 0) + 1;
    for (let i = 0; i < length; i++) sums[i] = (sums[i] ?? 0) + (this.#counts[i] as number);
  }

  figures(): DurationMetrics {
    return metricsOf(DURATION_BOUNDS_MS, this.#counts, this.#totalMs);
  }
}

/**
 * Returns the JSON form of a histogram. `counts` has one more bucket than `boundsMs`, for the durations above all
 * bounds.
 */
export function metricsOf(boundsMs: readonly number[], counts: Float64Array, totalMs: number): DurationMetrics {
  const buckets: Record<string, number> = {};
  boundsMs.forEach((bound, i) => {
    const count = counts[i] as number;
    if (count > 0) buckets[bound] = count;
  });
  return { count: counts.reduce((sum, one) => sum + one, 0), total_ms: totalMs, buckets };
}
