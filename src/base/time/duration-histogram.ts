/** A latency histogram with power-of-two buckets, for the stats object and Prometheus. Recording does not allocate. */

const doubling = (firstNs: number, length: number): readonly number[] =>
  Array.from({ length }, (_, i) => (firstNs * 2 ** i) / 1e6);

/** The default upper bounds of the buckets in milliseconds, doubling from 16 us to 18 minutes. */
export const DURATION_BOUNDS_MS = doubling(16_000, 27);
/** The bounds for Redis commands. They double from 1.024 us, as in Redis, to half a second. */
export const COMMAND_BOUNDS_MS = doubling(1024, 20);

const UNITS_MAX = 2 ** 31;

/** The JSON form of a histogram. */
export interface DurationMetrics {
  readonly count: number;
  readonly total_ms: number;
  /** The count of each non-empty bucket, keyed by its upper bound in milliseconds. */
  readonly buckets: Readonly<Record<string, number>>;
}

export class DurationHistogram {
  totalMs = 0;
  readonly #boundsMs: readonly number[];
  readonly #firstMs: number;
  /** One count for each bound, and a last one for the durations above all bounds. */
  readonly #counts: Float64Array;

  constructor(boundsMs = DURATION_BOUNDS_MS) {
    this.#boundsMs = boundsMs;
    this.#firstMs = boundsMs[0] as number;
    this.#counts = new Float64Array(boundsMs.length + 1);
  }

  get count(): number {
    return this.#counts.reduce((sum, one) => sum + one, 0);
  }

  /** Records one duration. A negative duration, caused by a clock step, counts as 0. */
  record(ms: number): void {
    const units = Math.min(UNITS_MAX, Math.ceil(ms / this.#firstMs));
    const bucket = units <= 1 ? 0 : Math.min(this.#boundsMs.length, 32 - Math.clz32(units - 1));
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
    this.totalMs += Math.max(0, ms);
  }

  reset(): void {
    this.#counts.fill(0);
    this.totalMs = 0;
  }

  /** Adds the count of each bucket to `sums`, and extends `sums` up to the last bucket that is not empty. */
  addCountsTo(sums: number[]): void {
    const length = this.#counts.findLastIndex((count) => count > 0) + 1;
    for (let i = 0; i < length; i++) sums[i] = (sums[i] ?? 0) + (this.#counts[i] as number);
  }

  /**
   * Returns the cumulative count at the bound of each non-empty bucket, for LATENCY HISTOGRAM. The bounds are in
   * microseconds, rounded as Redis does.
   */
  cumulative(): (readonly [microseconds: number, count: number])[] {
    let sum = 0;
    return [...this.#counts].flatMap((count, bucket) => {
      const boundNs = Math.round(1e6 * this.#firstMs) * 2 ** bucket;
      return count === 0 ? [] : [[Math.floor((boundNs + boundNs / 128 - 1) / 1000), (sum += count)] as const];
    });
  }

  figures(): DurationMetrics {
    const buckets: Record<string, number> = {};
    this.#boundsMs.forEach((bound, i) => {
      const count = this.#counts[i] as number;
      if (count > 0) buckets[bound] = count;
    });
    return { count: this.count, total_ms: this.totalMs, buckets };
  }
}
