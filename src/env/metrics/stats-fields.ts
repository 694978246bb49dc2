/**
 * Reads the fields and the percentiles of a stats object. The object may come from another release, so any field may be
 * missing.
 */

/** A stats object whose fields are looked up by name. */
export type ShownStats = Readonly<Record<string, unknown>>;

export function valueAt(from: unknown, path: string): unknown {
  let value = from;
  for (const name of path.split('.')) {
    if (typeof value !== 'object' || value === null) return undefined;
    value = (value as Record<string, unknown>)[name];
  }
  return value;
}

export function numberAt(from: unknown, path: string): number | null {
  const value = valueAt(from, path);
  return typeof value === 'number' ? value : null;
}

/** Returns the string at `path`, or '' if there is none. */
export function textAt(from: unknown, path: string): string {
  const value = valueAt(from, path);
  return typeof value === 'string' ? value : '';
}

export function listAt(from: unknown, path: string): ShownStats[] {
  const value = valueAt(from, path);
  return Array.isArray(value) ? (value as ShownStats[]) : [];
}

/** Returns the sync latency histograms of the write-ahead log and the Raft log. */
export function syncHistograms(stats: ShownStats): unknown[] {
  return [valueAt(stats, 'write.sync_latency'), valueAt(stats, 'raft.sync_latency')];
}

export const p99Ms = (histograms: readonly unknown[], before: readonly unknown[] = []): number | null =>
  percentileMs(0.99, histograms, before);

/**
 * Returns a percentile of the samples added since `before`, as its bucket's upper bound in milliseconds, or null
 * without samples.
 */
export function percentileMs(share: number, histograms: readonly unknown[], before: readonly unknown[]): number | null {
  const earlier = mergedBuckets(before);
  const buckets = [...mergedBuckets(histograms)]
    .map(([boundMs, count]) => ({ boundMs, count: count - (earlier.get(boundMs) ?? 0) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.boundMs - b.boundMs);
  let left = Math.ceil(share * buckets.reduce((sum, { count }) => sum + count, 0));
  return buckets.find(({ count }) => (left -= count) <= 0)?.boundMs ?? null;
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
