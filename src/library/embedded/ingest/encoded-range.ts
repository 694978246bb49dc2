/** Converts the engine's key ranges to those in which defined collections lie. */

import { successorOf, type UserRange } from '../../../base/key-range.js';
import { reportedRangeOf } from '../../../engine/corruption/findings.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';

/**
 * Returns the part of an inclusive range of encoded keys that lies in the default column family, as a list of at most
 * one range.
 */
export function userRangeOf(lower: Uint8Array, upper: Uint8Array): UserRange[] {
  const [first = 0, last = 0] = [lower[0], upper[0]];
  if (first > FAMILY_DEFAULT || last < FAMILY_DEFAULT) return [];
  const range = reportedRangeOf(lower, upper);
  return [
    {
      start: first === FAMILY_DEFAULT ? range.lower : undefined,
      end: last === FAMILY_DEFAULT ? successorOf(range.upper) : undefined,
    },
  ];
}
