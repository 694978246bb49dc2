import { expect, it } from 'vitest';
import {
  POOLED_BYTES_MAX,
  pooledArray,
  pooledBytes,
  pooledPart,
  pooledShifted,
} from '../../src/base/bytes/pooled-bytes.js';
import { Prng } from '../../src/base/prng.js';

it.each([-8, NaN])('refuses the length %d, and hands out no memory twice', (length) => {
  const kept = pooledBytes(8).fill('a');
  expect(() => pooledBytes(length)).toThrow('bad length');
  expect(() => pooledPart(kept, 0, length)).toThrow('bad part');
  pooledBytes(8).fill('b');
  expect(kept.toString()).toBe('aaaaaaaa');
});

it('keeps pooled copies intact while later ones are made, also from pooled sources', () => {
  const random = new Prng(1);
  const made: { bytes: Buffer; hex: string }[] = [];
  for (let i = 0; i < 2000; i++) {
    const source = Buffer.from(Array.from({ length: random.below(300) }, () => random.below(256)));
    const start = random.below(source.length + 1);
    const end = start + random.below(source.length - start + 1);
    const part = pooledPart(source, start, end - start);
    made.push({ bytes: part, hex: source.toString('hex', start, end) });

    const [from, to] = [random.below(part.length + 1), random.below(200)];
    const moved = random.below(part.length - from + 1);
    const shifted = pooledShifted(part, from, to, to + moved);
    const kept = Math.min(from, to);
    made.push({ bytes: shifted.subarray(0, kept), hex: part.toString('hex', 0, kept) });
    made.push({ bytes: shifted.subarray(to), hex: part.toString('hex', from, from + moved) });
  }
  expect(made.map(({ bytes }) => bytes.toString('hex'))).toEqual(made.map(({ hex }) => hex));
});

it.each([0, 100, POOLED_BYTES_MAX, POOLED_BYTES_MAX + 1])('hands out separate plain arrays of %d bytes', (length) => {
  const arrays = Array.from({ length: 20 }, (_, i) => pooledArray(length).fill(i));
  expect(arrays).toStrictEqual(arrays.map((_, i) => new Uint8Array(length).fill(i)));
});
