/**
 * Picks a random live key for RANDOMKEY. In a small database, all keys are equally likely; ../key-draw.ts describes a
 * large one.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { DbIterator } from '../../../engine/read/db-iterator.js';
import { drawBetween, FEW_KEYS, type Seek } from '../key-draw.js';

/** A drawn key may be expired or have a pending delete. The draw is then repeated, up to this many times. */
const DRAWS_MAX = 8;

export function randomLiveKey(
  open: () => DbIterator,
  keysAfter: (after: Uint8Array | undefined) => Iterable<Uint8Array>,
  size: number,
  random: () => number,
  isLive: (key: Uint8Array) => boolean,
): Uint8Array | undefined {
  if (size > FEW_KEYS) {
    for (let draw = 0; draw < DRAWS_MAX; draw++) {
      const key = drawStored(open, random);
      if (key !== undefined && isLive(key)) return key;
    }
  }
  let left = Math.floor(random() * Math.min(size, FEW_KEYS));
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
    const least = iterator.key;
    iterator.last();
    const draw = drawBetween(least, iterator.key, random);
    let step = draw.next();
    while (step.done !== true) step = draw.next(seek(iterator, step.value) ? iterator.key : undefined);
    return step.value;
  } finally {
    iterator.close();
  }
}

/** Moves the iterator to the requested key. Returns false if there is none. */
function seek(iterator: DbIterator, to: Seek): boolean {
  if ('start' in to) return iterator.seek(to.start);
  if (!iterator.seekForPrev(to.end)) return false;
  return compareArrays(iterator.key, to.end) < 0 || iterator.prev();
}
