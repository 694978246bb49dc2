/** Compares the parser of scores with JavaScript's own. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { parseDouble } from '../../../src/redis/arguments/data-arguments.js';

const parse = (text: string): number | undefined => parseDouble(Buffer.from(text));

it('returns the nearest double for decimals of every length', () => {
  const random = new Prng(1);
  const digits = (count: number): string => Array.from({ length: count }, () => random.u32() % 10).join('');
  const texts = ['-0', '-0.0', '5.', '.5', '-.5', '000000012345', '9007199254740993'];
  texts.push('9007199254740991', '-9007199254740992', '9999999999999999', '0.12345678901234');
  for (let i = 0; i < 3000; i++) {
    const fraction = i % 3 === 0 ? '' : `.${digits(random.u32() % 12)}`;
    texts.push(`${i % 2 === 0 ? '' : '-'}${digits(1 + (random.u32() % 18))}${fraction}`);
  }
  expect(texts.map(parse)).toEqual(texts.map(Number));
});

it.each(['', '-', '.', '-.', '1.2.3', '1-', '--1', '1 ', '1,5'])('refuses %j', (text) => {
  expect(parse(text)).toBeUndefined();
});
