/** Compares `object` with `msgpack` on seeded random values. */

import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { LostContentError } from '../../../../src/library/encoding/lost-content.js';
import { decodeMsgpack, encodeMsgpack } from '../../../../src/library/encoding/msgpack.js';
import { decodeObject } from '../../../../src/library/encoding/object/decode.js';
import { encodeObject } from '../../../../src/library/encoding/object/encode.js';
import { repetitions, SEED } from '../../../support/depth.js';
import { compileShapesOf } from './compiled.js';
import { templateOf } from './random-values.js';

const VALUES = repetitions(4000, 20_000);

/** Returns the bytes, or the reason of a refusal with its field and its hint. */
function outcomeOf(encode: typeof encodeObject, value: unknown, hasSchema: boolean): Buffer | string {
  try {
    return Buffer.from(encode(value, hasSchema));
  } catch (error) {
    if (error instanceof LostContentError) return error.reason;
    throw error;
  }
}

/** Returns the row, or undefined if both encodings refuse the value. */
function compare(value: unknown, hasSchema: boolean): Buffer | undefined {
  const [row, packed] = [outcomeOf(encodeObject, value, hasSchema), outcomeOf(encodeMsgpack, value, hasSchema)];
  if (typeof row === 'string' || typeof packed === 'string') {
    deepStrictEqual(row, packed);
    return undefined;
  }
  const read = decodeObject(Buffer.concat([Buffer.from('<'), row, Buffer.from('>')]), 1, row.length);
  const expected = decodeMsgpack(packed);
  deepStrictEqual(read, expected);
  // Unlike `deepStrictEqual`, the bytes show the order of properties.
  deepStrictEqual(Buffer.from(encodeMsgpack(read)), Buffer.from(encodeMsgpack(expected)));
  // `ifValue` needs the same bytes for the result of a read.
  deepStrictEqual(Buffer.from(encodeObject(read)), row);
  return row;
}

it('stores, returns and refuses the same as msgpack', { timeout: 0 }, () => {
  const random = new Prng(SEED);
  const counts = { stored: 0, refused: 0 };
  for (let done = 0; done < VALUES; done += 20) {
    const template = templateOf(random);
    for (let i = 0; i < 20; i++) {
      const value = template();
      try {
        const row = compare(value, random.chance(1, 4));
        counts[row === undefined ? 'refused' : 'stored']++;
        if (row !== undefined && (i === 5 || i === 10)) compileShapesOf(row, i === 5 ? 'literals' : 'traces');
      } catch (cause) {
        throw new Error(`The encodings differ on ${inspect(value, { depth: 6 })}`, { cause });
      }
    }
  }
  expect(counts.stored).toBeGreaterThan(VALUES / 2);
  expect(counts.refused).toBeGreaterThan(VALUES / 200);
});
