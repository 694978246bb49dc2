/** Chooses the cases of an exhaustive test that a shorter run tries. */

import { Prng } from '../../src/base/prng.js';

/**
 * Returns a function that accepts the first case of each kind, and then one in `stride` on average. Cases are of one
 * kind if their descriptions differ only in numbers. The gaps are random, so that they cannot resonate with a pattern
 * in the cases.
 */
export function sampler(stride: number, seed = 1): (description?: string) => boolean {
  const random = new Prng(seed);
  const gaps = new Map<string, number>();
  return (description = '') => {
    const kind = description.replaceAll(/\d+/g, '');
    const gap = gaps.get(kind) ?? 0;
    gaps.set(kind, gap === 0 ? random.below(2 * stride - 1) : gap - 1);
    return gap === 0;
  };
}
