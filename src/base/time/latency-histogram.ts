/**
 * A histogram of the execution times of one Redis command, with power-of-two buckets, as LATENCY HISTOGRAM reports it.
 */

import { type DurationMetrics, metricsOf } from './duration-histogram.js';

/**
 * The first bound is 1.024 microseconds, and each further one doubles. The last bucket counts everything above half a
 * second.
 */
const BUCKETS = 21;
const FIRST_NS = 1024;
const NS_MAX = 2 ** 31;

/** The upper bounds of all buckets except the last, in milliseconds. */
export const LATENCY_BOUNDS_MS: readonly number[] = Array.from(
  { length: BUCKETS - 1 },
  (_, i) => (FIRST_NS * 2 ** i) / 1e6,
);

export class LatencyHistogram {
  readonly #counts = new Float64Array(BUCKETS);

  record(ms: number): void {
    const ns = Math.min(1e6 * ms, NS_MAX);
    const bucket = ns <= FIRST_NS ? 0 : Math.min(BUCKETS - 1, 32 - Math.clz32((ns - 1) >>> 10));
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
  }

  reset(): void {
    this.#counts.fill(0);
  }

  get calls(): number {
    return this.#counts.reduce((sum, count) => sum + count, 0);
  }

  /** Returns the histogram in the format of the stats object. */
  figures(totalMs: number): DurationMetrics {
    return metricsOf(LATENCY_BOUNDS_MS, this.#counts, totalMs);
  }

  /**
   * Returns the cumulative count at each bound of a non-empty bucket. The bounds are in microseconds, rounded as Redis
   * does.
   */
  cumulative(): (readonly [microseconds: number, calls: number])[] {
    const reported: [number, number][] = [];
    let calls = 0;
    for (const [bucket, count] of this.#counts.entries()) {
      if (count === 0) continue;
      calls += count;
      const boundNs = FIRST_NS * 2 ** bucket;
      reported.push([Math.floor((boundNs + boundNs / 128 - 1) / 1000), calls]);
    }
    return reported;
  }
}
