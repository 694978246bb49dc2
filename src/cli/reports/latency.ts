/** Percentiles of the histograms in a stats object (base/time/duration-histogram.ts). */
import { type ShownStats, valueAt } from './stats-text.js';

/** Returns the sync latency histograms of the write-ahead log and the Raft log. */
export function syncHistograms(stats: ShownStats): unknown[] {
  return [valueAt(stats, 'write.sync_latency'), valueAt(stats, 'raft.sync_latency')];
}

/**
 * Returns the 99th percentile of the samples added since `before`, as its bucket's upper bound in milliseconds, or null without
 * samples.
 */
export function p99Ms(
  histograms: readonly unknown[],
  before: readonly unknown[] = [],
): number | null {
  const earlier = mergedBuckets(before);
  const buckets = [...mergedBuckets(histograms)]
    .map(([boundMs, count]) => ({ boundMs, count: count - (earlier.get(boundMs) ?? 0) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.boundMs - b.boundMs);
  let left = Math.ceil(0.99 * buckets.reduce((sum, { count }) => sum + count, 0));
  for (const { boundMs, count } of buckets) {
    left -= count;
    if (left <= 0) return boundMs;
  }
  return null;
}

function mergedBuckets(histograms: readonly unknown[]): Map<number, number> {
  const counts = new Map<number, number>();
  for (const histogram of histograms) {
    for (const [bound, count] of Object.entries(valueAt(histogram, 'buckets') ?? {})) {
      counts.set(Number(bound), (counts.get(Number(bound)) ?? 0) + Number(count));
    }
  }
  return counts;
}
