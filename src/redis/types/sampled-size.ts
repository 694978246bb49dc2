/** Estimates the size of a collection from a few of its elements. */

/**
 * Scales up `sampleBytes`, the size of `sampled` elements, to `length` elements. The largest of the sample counts only
 * once, because one outlier would otherwise make a long collection look huge, and a size limit would evict other keys
 * for it.
 */
export function sampledSize(sampleBytes: number, largestBytes: number, sampled: number, length: number): number {
  if (sampled >= length || sampled < 2) return sampleBytes;
  return largestBytes + Math.ceil(((sampleBytes - largestBytes) * (length - 1)) / (sampled - 1));
}
