/** Random choices from lists. */

import type { Prng } from '../../base/prng.js';

/** Requires at least one choice. */
export const pick = <T>(random: Prng, ...choices: readonly T[]): T => choices[random.below(choices.length)] as T;

/** Up to `count` different elements, in random order. */
export const pickSome = <T>(random: Prng, choices: readonly T[], count: number): T[] => [
  ...new Set(Array.from({ length: count }, () => pick(random, ...choices))),
];

/** Exactly `count` different elements, in random order. By default this is a shuffle. */
export function sample<T>(random: Prng, choices: readonly T[], count = choices.length): T[] {
  const left = [...choices];
  return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)[0] as T);
}
