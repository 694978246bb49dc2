/** The encoding of a chunk of the change log. */

import { expect, it } from 'vitest';
import { decodeChunk, encodeChunkSteps } from '../../../src/backup/log/chunk.js';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';

const HEADER = {
  chain: 'c',
  number: 1,
  previous: 0,
  run: '0',
  point: undefined,
  lastMs: 0,
  unknown: undefined,
};

it.each([
  [0, 0],
  [2 * MIB, 0],
  [7 * MIB + 1, 4],
])('encodes a body of %i bytes with %i pauses', (length, expected) => {
  const body = new Uint8Array(length);
  new Prng(1).fill(body);
  const steps = encodeChunkSteps(HEADER, body);
  let [step, pauses] = [steps.next(), 0];
  for (; step.done !== true; step = steps.next()) pauses++;
  expect(pauses).toBe(expected);
  const { bytes, info } = decodeChunk(step.value.bytes, 'chunk');
  expect(info).toEqual(step.value.info);
  expect(bytes.subarray(bytes.indexOf(0x0a) + 1, -4)).toEqual(body);
});
