/**
 * Draws a random key for RANDOMKEY from a large database, with a few seeks. The key is chosen byte by byte. Among the
 * keys with the prefix chosen so far, the algorithm draws a value between the least and the greatest next byte, and
 * takes the first byte from there on that occurs. Every key can be chosen, but keys after a gap or in a sparse branch
 * are more likely. For numbered or random names, the distribution is nearly uniform.
 *
 * The algorithm is a generator of seeks, because one backend reads synchronously and the other one over the network.
 */

import { sharedPrefixLength } from '../../base/bytes/bytes.js';

/** With at most this many keys, a backend reads all of them and picks one uniformly. */
export const FEW_KEYS = 128;

/**
 * Asks for the first key at or after `start`, or for the last key before `end`. The answer is undefined if there is
 * none.
 */
export type Seek = { readonly start: Uint8Array } | { readonly end: Uint8Array; readonly isReverse: true };

/**
 * Returns a key from `least` to `greatest`, which are the first and the last key. `random` returns a number in [0, 1).
 */
export function* drawBetween(
  least: Uint8Array,
  greatest: Uint8Array,
  random: () => number,
): Generator<Seek, Uint8Array, Uint8Array | undefined> {
  for (;;) {
    const shared = sharedPrefixLength(least, 0, least.length, greatest, 0, greatest.length);
    if (shared === greatest.length) return least;
    // If the least key ends at the shared prefix, it is one more choice, represented by -1.
    const low = shared === least.length ? -1 : (least[shared] as number);
    const high = greatest[shared] as number;
    const drawn = low + Math.floor(random() * (high - low + 1));
    if (drawn === -1) return least;
    const prefix = greatest.slice(0, shared + 1);
    prefix[shared] = drawn;
    least = (yield { start: prefix }) ?? greatest;
    const byte = least[shared] as number;
    if (byte === high) continue;
    prefix[shared] = byte + 1;
    greatest = (yield { end: prefix, isReverse: true }) ?? least;
  }
}
