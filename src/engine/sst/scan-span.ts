/**
 * The half-open range of encoded keys of a cursor, with the hashes that a table's Bloom filter can be probed for: the
 * range's only key, or the prefix (a "part" in sst/prefix-rules.ts) that all its keys share.
 */

import { compareArrays, equalBytes } from '../../base/bytes/bytes.js';
import { hashEncodedKey, KEY_TERMINATOR, prefixSuccessor } from '../key.js';
import type { PrefixRules } from './prefix-rules.js';

/** There is nothing to look up. */
export const NO_HASH = -1;

export class ScanSpan {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  /** The hash of the key if the range contains exactly one key, else NO_HASH. */
  readonly keyHash: number;
  /** The rules for which #partHash was computed. Undefined until the first call of `partHash`. */
  #rules: PrefixRules | undefined = undefined;
  #partHash: number = NO_HASH;

  constructor(lower: Uint8Array, upper: Uint8Array) {
    this.lower = lower;
    this.upper = upper;
    this.keyHash = isOneKey(lower, upper) ? hashEncodedKey(lower, 0, lower.length) : NO_HASH;
  }

  /** Hash of the part that every key of the range has by these rules, or NO_HASH. */
  partHash(rules: PrefixRules): number {
    if (this.#rules !== rules) {
      this.#rules = rules;
      this.#partHash = this.#hashBy(rules);
    }
    return this.#partHash;
  }

  /**
   * Takes the part of `lower`, and checks that `upper` does not extend past the keys that start with it. All keys of
   * the range then start with that part. Only one rule can match such keys, so they all have the same part.
   */
  #hashBy(rules: PrefixRules): number {
    const { lower, upper } = this;
    const length = rules.partLength(lower, 0, lower.length);
    if (length === 0) return NO_HASH;
    if (compareArrays(upper, prefixSuccessor(lower.subarray(0, length))) > 0) return NO_HASH;
    return hashEncodedKey(lower, 0, length);
  }
}

/** True if the range is [key, successor of key), which contains exactly one key. */
function isOneKey(lower: Uint8Array, upper: Uint8Array): boolean {
  const { length } = lower;
  return (
    upper.length === length + 1 &&
    upper[length] === 0 &&
    lower[length - 1] === KEY_TERMINATOR &&
    equalBytes(lower, 0, upper, 0, length)
  );
}
