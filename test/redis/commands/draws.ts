/** What the generators of random commands share. */

import type { Prng } from '../../../src/base/prng.js';

export const KEYS = ['a', 'b', 'c', 'dd', 'de', '', 'k\0\xff'];
const VALUES = [
  ...['', '0', '1', '-1', '10', '007', ' 1', '1 ', '3.5', '-0.1', '1e3', 'abc', 'ABCabc', '\xff\x00\x0f'],
  ...['9223372036854775807', '-9223372036854775808', '9007199254740993', 'ohmytext', 'mynewtext'],
  ...['0x1p-3', '123456789012345678901234567890', '.5', 'aaaaaaaaaabbbbbbbbbb', '\x00'.repeat(9)],
];
const INTEGERS = [
  ...['0', '1', '-1', '2', '7', '8', '-8', '15', '100', '-100', '9223372036854775807', '1.5', 'x', ''],
  ...['-9223372036854775808', '9223372036854775808', '4294967295', '9007199254740991', '-0', '+1'],
];
const SMALL = ['0', '1', '-1', '2', '3', '-2', '-3', '5', '8', '9', '17', '-20', '40', '300', 'x'];

export type Draw = (random: Prng) => string[];

export const pick = (random: Prng, list: readonly string[]): string => list[random.below(list.length)] as string;
export const key = (random: Prng): string => pick(random, KEYS);
export const value = (random: Prng): string => pick(random, VALUES);
export const integer = (random: Prng): string => pick(random, INTEGERS);
export const small = (random: Prng): string => pick(random, SMALL);
export const several = (random: Prng, max: number, draw: (random: Prng) => string[]): string[] =>
  Array.from({ length: random.below(max + 1) }, () => draw(random)).flat();
export const keys: Draw = (random) => [key(random), ...several(random, 3, (r) => [key(r)])];
