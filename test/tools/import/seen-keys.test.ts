/** Tests the set of an import's keys while it grows, and once it is full. */

import { expect, it } from 'vitest';
import { SeenKeys } from '../../../src/tools/import/seen-keys.js';

it('finds each repeated key, and no other, after the table has grown', () => {
  const seen = new SeenKeys();
  const keys = Array.from({ length: 5000 }, (_, i) => Buffer.from(String(i)));
  expect(new Set(keys.map((key) => seen.add(key)))).toEqual(new Set(['new']));
  expect(new Set(keys.map((key) => seen.add(key)))).toEqual(new Set(['repeated']));
  expect([seen.has(Buffer.from('17')), seen.has(Buffer.from('x'))]).toEqual([true, false]);
});

it('vouches only for ascending keys once it is full', () => {
  const seen = new SeenKeys(2);
  expect(
    'b a c d a d c e'
      .split(' ')
      .map((key) => seen.add(Buffer.from(key)))
      .join(' '),
  ).toBe('new new new new repeated unknown unknown new');
});
