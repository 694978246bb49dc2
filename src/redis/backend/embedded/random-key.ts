/**
 * Picks a random live key for RANDOMKEY. In a small database, all keys are equally likely.
 *
 * In a large one, the key is chosen byte by byte. Among the keys with the prefix chosen so far, the algorithm draws a value
 * between the least and the greatest next byte, and takes the first byte from there on that occurs. Every key can be chosen, but
 * keys after a gap or in a sparse branch are more likely. For numbered or random names, the distribution is nearly uniform.
 */
import { sharedPrefixLength } from '../../../base/bytes/bytes.js';
import type { DbIterator } from '../../../engine/read/db-iterator.js';

/** With at most this many keys, one is picked uniformly by walking from the first key. */
const WALKED_KEYS_MAX = 128;
/** A drawn key may be expired or have a pending delete. The draw is then repeated, up to this many times. */
const DRAWS_MAX = 8;

export function randomLiveKey(
  open: () => DbIterator,
  keysAfter: (after: Uint8Array | undefined) => Iterable<Uint8Array>,
  size: number,
  random: () => number,
  isLive: (key: Uint8Array) => boolean,
): Uint8Array | undefined {
  if (size > WALKED_KEYS_MAX) {
    for (let draw = 0; draw < DRAWS_MAX; draw++) {
      const key = drawStored(open, random);
      if (key !== undefined && isLive(key)) return key;
    }
  }
  let left = Math.floor(random() * Math.min(size, WALKED_KEYS_MAX));
  let last: Uint8Array | undefined;
  for (const key of keysAfter(undefined)) {
    last = key;
    if (left-- === 0) break;
  }
  return last;
}

function drawStored(open: () => DbIterator, random: () => number): Uint8Array | undefined {
  const iterator = open();
  try {
    if (!iterator.first()) return undefined;
    let least = iterator.key;
    iterator.last();
    let greatest = iterator.key;
    for (;;) {
      const shared = sharedPrefixLength(least, 0, least.length, greatest, 0, greatest.length);
      if (shared === least.length && shared === greatest.length) return least;
      // If the least key ends at the shared prefix, it is one more choice, represented by -1.
      const low = shared === least.length ? -1 : (least[shared] as number);
      const high = greatest[shared] as number;
      const drawn = low + Math.floor(random() * (high - low + 1));
      if (drawn === -1) return least;
      const prefix = greatest.slice(0, shared + 1);
      prefix[shared] = Math.max(drawn, 0);
      const next = atOrAfter(iterator, prefix);
      if (next === undefined) return least;
      least = next;
      prefix[shared] = next[shared] as number;
      greatest = lastWith(iterator, prefix) ?? least;
    }
  } finally {
    iterator.close();
  }
}

function atOrAfter(iterator: DbIterator, key: Uint8Array): Uint8Array | undefined {
  return iterator.seek(key) ? iterator.key : undefined;
}

/** Returns the greatest key with the given prefix. */
function lastWith(iterator: DbIterator, prefix: Uint8Array): Uint8Array | undefined {
  let end = prefix.length;
  while (end > 0 && prefix[end - 1] === 0xff) end--;
  if (end === 0) return iterator.last() ? iterator.key : undefined;
  const bound = prefix.slice(0, end);
  bound[end - 1] = (bound[end - 1] as number) + 1;
  if (!iterator.seekForPrev(bound)) return undefined;
  const { key } = iterator;
  if (key.length !== bound.length || Buffer.compare(key, bound) !== 0) return key;
  return iterator.prev() ? iterator.key : undefined;
}
