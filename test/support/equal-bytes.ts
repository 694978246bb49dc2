/** Gives `toEqual` a fast comparison of byte arrays. Without it, each MiB takes seconds. */

import { expect } from 'vitest';

/** Returns undefined to let vitest decide and report the difference. */
function areSameBytes(a: unknown, b: unknown): true | undefined {
  const areAlike = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return areAlike && Buffer.compare(a, b) === 0 ? true : undefined;
}

expect.addEqualityTesters([areSameBytes]);
