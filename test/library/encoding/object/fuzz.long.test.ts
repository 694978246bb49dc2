/** Feeds seeded random rows with damaged bytes to the decoder of `object`. */

import { deepStrictEqual, ok } from 'node:assert';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { hasCode } from '../../../../src/base/errors.js';
import { MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import { BYTE_ROWS } from '../../../../src/library/encoding/call-options.js';
import { LostContentError } from '../../../../src/library/encoding/lost-content.js';
import { encodeObject } from '../../../../src/library/encoding/object/encode.js';
import { NULL } from '../../../../src/library/encoding/object/format.js';
import { pick } from '../../../../src/tools/sim/pick.js';
import { repetitions, SEED } from '../../../support/depth.js';
import { compileShapesOf } from './compiled.js';
import { templateOf } from './random-values.js';

const ROWS = repetitions(1500, 10_000);
const COPIES = 8;
const FORMAT = BYTE_ROWS.with({ valueEncoding: 'object' });
const REFUSED = Symbol('refused');
const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: Infinity };

/** Returns another row whose names, text and bytes all consist of one word. */
function neighbourOf(word: string): Buffer {
  const text = word.repeat(30);
  return Buffer.from(encodeObject([{ [text]: text }, { [word]: Buffer.from(text) }, text.repeat(10)]));
}
const NEIGHBOURS = ['SECRET', 'HIDDEN'].map(neighbourOf);

function damaged(random: Prng, row: Uint8Array): Uint8Array {
  let bytes = Buffer.from(row);
  for (let faults = pick(random, 1, 1, 2, 4); faults > 0; faults--) {
    // The lengths and the tags lie near the start.
    const at = random.below(pick(random, Math.min(bytes.length, 60), bytes.length) + 1);
    const byte = pick(random, 0, 0xff, NULL + random.below(16), (bytes[at] ?? 0) + pick(random, 1, -1), random.u32());
    const [added, removed] = pick(random, [1, 1], [1, 1], [1, 1], [4, 4], [1, 0], [0, 1], [0, bytes.length]);
    bytes = Buffer.concat([bytes.subarray(0, at), Buffer.alloc(added, byte & 0xff), bytes.subarray(at + removed)]);
  }
  return bytes;
}

/** The decoder reads the rows of a large source in place, and copies those of a small one. */
const LARGE_SOURCE = Buffer.alloc(4 * MIB);

/** Reads a row that lies between two copies of its neighbour, just after a read of that neighbour. */
function readBeside(neighbour: Buffer, row: Uint8Array): unknown {
  let source = Buffer.concat([neighbour, row, neighbour]);
  if (neighbour === NEIGHBOURS[0]) source = LARGE_SOURCE.fill(source, 0, source.length);
  FORMAT.valueFromPart(source, 0, neighbour.length, 'neighbour');
  try {
    return FORMAT.valueFromPart(source, neighbour.length, row.length, 'key');
  } catch (error) {
    if (hasCode(error, 'NOKV_ENCODING')) return REFUSED;
    throw error;
  }
}

function rowOf(template: () => unknown): Buffer {
  try {
    return Buffer.from(encodeObject([template()]));
  } catch (error) {
    if (error instanceof LostContentError) return Buffer.from(encodeObject([]));
    throw error;
  }
}

it('damaged bytes give NOKV_ENCODING or a value, and never depend on another row', { timeout: 0 }, () => {
  const random = new Prng(SEED);
  const counts = { read: 0, refused: 0 };
  for (let done = 0; done < ROWS; done += 10) {
    const template = templateOf(random);
    for (let i = 0; i < 10; i++) {
      const row = rowOf(template);
      if (i === 3 || i === 6) compileShapesOf(row, i === 3 ? 'literals' : 'traces');
      const before = readBeside(NEIGHBOURS[0]!, row);
      for (let copies = 0; copies < COPIES; copies++) {
        const bytes = damaged(random, row);
        const [first, second] = NEIGHBOURS.map((neighbour) => readBeside(neighbour, bytes));
        counts[first === REFUSED ? 'refused' : 'read']++;
        try {
          deepStrictEqual(first, second);
          ok(!/SECRET|HIDDEN/.test(inspect(first, WHOLE)));
        } catch (cause) {
          throw new Error(`The decoder has left the row ${Buffer.from(bytes).toString('hex')}`, { cause });
        }
      }
      // The shapes that the damaged copies have taught the decoder must not change the whole row.
      deepStrictEqual(readBeside(NEIGHBOURS[1]!, row), before);
    }
  }
  expect(counts.read).toBeGreaterThan(ROWS / 2);
  expect(counts.refused).toBeGreaterThan(ROWS);
});
