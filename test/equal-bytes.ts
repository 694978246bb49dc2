/** Lets `toEqual` see at once that two arrays of bytes are equal. By itself it takes seconds for each MiB. */
import { expect } from 'vitest';

/** undefined leaves the decision, and the report of a difference, to vitest. */
function areSameBytes(a: unknown, b: unknown): true | undefined {
  const areAlike =
    a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return areAlike && Buffer.compare(a, b) === 0 ? true : undefined;
}

expect.addEqualityTesters([areSameBytes]);
