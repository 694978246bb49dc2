import { expect, it } from 'vitest';
import { decodeObject } from '../../../../src/library/encoding/object/decode.js';
import { encodeObject } from '../../../../src/library/encoding/object/encode.js';

const objectOf = (count: number, nameOf: (i: number) => string): Record<string, number> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [nameOf(i), i]));

it('stores an empty object wherever the shapes before it end', () => {
  const sections = Array.from({ length: 20 }, (_, section) =>
    objectOf(50, (i) => `field_${String(section).padStart(2, '0')}_${String(i).padStart(6, '0')}`),
  );
  // The length of one name moves the end of the shapes across their limit, one byte at a time.
  for (let length = 60; length < 110; length++) {
    const padding = { ['p'.repeat(length)]: 1, ...objectOf(40, (i) => `k${100 + i}`) };
    const row = [...sections, padding, { x: 1, y: 2, z: 3 }, {}];
    expect(decodeObject(encodeObject(row))).toEqual(row);
  }
});

it('gives every NaN the same bytes, which ifValue compares', () => {
  const [negative] = new Float64Array(Uint8Array.of(0, 0, 0, 0, 0, 0, 0xf8, 0xff).buffer);
  expect(encodeObject({ a: negative })).toEqual(encodeObject({ a: NaN }));
});
