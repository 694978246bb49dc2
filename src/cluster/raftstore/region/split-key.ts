/**
 * Chooses the key at which a region is split automatically, from weighted samples of its data or of its requests. Keys
 * that share a long prefix tend to be used together, and a commit across regions costs several times as much as one
 * within a region.
 *
 * A split key is always the shortest prefix of a sample that sorts above the previous sample. It therefore separates
 * keys with a common prefix only if both samples have that prefix too. Of the keys that balance the halves, the
 * shortest is chosen.
 *
 * A key group is the set of keys with a common prefix that ends with a delimiter: `bull:queue:`, `{tag}`, or a key and
 * the zero byte that precedes its element rows. A group that lies in one region is not divided until that region has
 * reached `OVERLOAD_MAX` times its limit. A group that already spans regions has nothing to lose, so a large key space
 * under one prefix waits only for its first split. Locality affects only speed, never correctness.
 */

import { compareArrays, sharedPrefixLength } from '../../../base/bytes/bytes.js';
import type { UserRange } from '../../../base/key-range.js';

/** A region may reach this multiple of its limit to keep a key group together. */
export const OVERLOAD_MAX = 4;
/** The bytes that end the prefix of a key group: zero, colon and closing brace. */
const DELIMITERS = [0x00, 0x3a, 0x7d];
/** A balanced split leaves at least this share of the region on either side. */
const BALANCED_SHARE = 1 / 3;
/**
 * Any split leaves at least this share of the limit on either side, so that it creates no region that PD would soon
 * merge.
 */
const SMALLEST_SHARE = 1 / 4;

export interface KeySample {
  readonly key: Uint8Array;
  /** The bytes or requests that the sample stands for. */
  readonly weight: number;
}

interface Candidate {
  readonly key: Uint8Array;
  /** The share of the total weight on the lighter side, from 0 to 0.5. */
  readonly share: number;
}

/**
 * Returns a key strictly inside the region, or undefined if the region should not be split now.
 * @param samples sorted by key, and all inside the region
 * @param overload the size or load of the region, divided by the limit above which it is split
 * @param keepsGroups if false, a key group is divided as soon as no other split key exists
 */
export function chooseSplitKey(
  samples: readonly KeySample[],
  region: UserRange,
  overload: number,
  keepsGroups = true,
): Uint8Array | undefined {
  const all = candidatesOf(samples).filter(({ share }) => share * overload >= SMALLEST_SHARE);
  const harmless = all.filter(({ key }) => !dividesGroup(key, region));
  const mayDivide = !keepsGroups || overload >= OVERLOAD_MAX;
  return (
    shortest(harmless.filter(({ share }) => share >= BALANCED_SHARE)) ??
    shortest(harmless) ??
    (mayDivide ? shortest(all) : undefined)
  );
}

/** True if a split at `key` would divide a key group that lies entirely in the region. */
export function dividesGroup(key: Uint8Array, { start, end }: UserRange): boolean {
  // It suffices to check the innermost group: if a bound of the region divides that one, it divides the enclosing
  // groups too.
  const prefixLength = 1 + key.findLastIndex((byte) => DELIMITERS.includes(byte));
  const isInGroup = (bound: Uint8Array | undefined): boolean =>
    bound !== undefined && bound.length > prefixLength && sharedBytes(bound, key) >= prefixLength;
  return prefixLength > 0 && !isInGroup(start) && !isInGroup(end);
}

/** Returns the shortest key that is above `lower` and not above `upper`. `lower` must be below `upper`. */
export function keyBetween(lower: Uint8Array, upper: Uint8Array): Uint8Array {
  return upper.subarray(0, sharedBytes(lower, upper) + 1);
}

function candidatesOf(samples: readonly KeySample[]): Candidate[] {
  const total = samples.reduce((sum, { weight }) => sum + weight, 0);
  let below = 0;
  return samples.flatMap(({ key, weight }, i) => {
    below += weight;
    const next = samples[i + 1]?.key;
    if (next === undefined || compareArrays(key, next) === 0) return [];
    return [{ key: keyBetween(key, next), share: Math.min(below, total - below) / total }];
  });
}

/** Returns the shortest key. Among equally short keys, it returns the one nearest to the middle. */
function shortest(candidates: readonly Candidate[]): Uint8Array | undefined {
  const sorted = [...candidates].sort((a, b) => a.key.length - b.key.length || b.share - a.share);
  return sorted[0]?.key;
}

function sharedBytes(a: Uint8Array, b: Uint8Array): number {
  return sharedPrefixLength(a, 0, a.length, b, 0, b.length);
}
