/** Passes over the data of a Redis module: its id, then fields that each begin with their kind. */

import { check } from './format.js';
import type { Parser, RdbInput } from './rdb-input.js';

const END = 0;
const FIELD_READERS: Readonly<Record<number, (input: RdbInput) => unknown>> = {
  1: (input) => input.number(),
  2: (input) => input.number(),
  3: (input) => input.raw(4),
  4: (input) => input.raw(8),
  5: (input) => input.string(),
};

/** Returns the name of the module's type. @throws RdbError */
export function* skipModule(input: RdbInput): Parser<never, string> {
  const id = Buffer.alloc(8);
  id.writeBigUInt64BE(BigInt(yield* input.whole(() => input.number())));
  for (;;) {
    const kind = yield* input.whole(() => input.length());
    // The id holds nine letters of 6 bits, then a version.
    if (kind === END) return id.toString('base64url').slice(0, 9);
    const read = FIELD_READERS[kind];
    check(read !== undefined, 'the data of a module is damaged');
    yield* input.whole(() => read(input));
  }
}
