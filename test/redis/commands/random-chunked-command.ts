/**
 * Random commands on strings that are large enough to be stored in chunks, with offsets near the borders of the layout.
 */

import type { Prng } from '../../../src/base/prng.js';
import { type Draw, integer, KEYS, pick, several } from './draws.js';

/**
 * The borders of chunks, of plain strings, and of groups of chunks. A string up to the last one has a group without
 * rows.
 */
const BORDERS = [0, 4096, 8192, 61_440, 65_536, 69_632, 262_144, 266_240, 528_384];
const LENGTHS = [0, 1, 2, 9, 4095, 4096, 4097, 9000, 70_000];
const TYPES = ['u1', 'u8', 'i13', 'u63', 'i64'];

/** There are few keys, so that most commands hit a large string. */
const key = (random: Prng): string => pick(random, KEYS.slice(0, 4));
const near = (random: Prng, unit: number): number =>
  Math.max(0, unit * (BORDERS[random.below(BORDERS.length)] as number) + random.below(6 * unit) - 3 * unit);
const byte = (random: Prng): string => String(near(random, 1));
const bit = (random: Prng): string => String(near(random, 8));
const position = (random: Prng, unit: number): string =>
  String(random.chance(1, 4) ? -1 - near(random, unit) : near(random, unit));
const oneOrZero = (random: Prng): string => pick(random, ['0', '1']);

function text(random: Prng): string {
  const length = LENGTHS[random.below(LENGTHS.length)] as number;
  return ''.padEnd(length, pick(random, ['\0', '\0', '\xff', '\xff', 'ab\0', '\0\0\0\0\x10']));
}

const range: Draw = (r) =>
  r.chance(1, 2) ? [position(r, 1), position(r, 1)] : [position(r, 8), position(r, 8), 'BIT'];

const field: Draw = (r) =>
  r.chance(1, 5)
    ? ['OVERFLOW', pick(r, ['SAT', 'FAIL'])]
    : [pick(r, ['SET', 'INCRBY']), pick(r, TYPES), bit(r), r.chance(1, 8) ? integer(r) : pick(r, ['0', '-1', '77'])];

const readField: Draw = (r) => ['GET', pick(r, TYPES), bit(r)];

export const CHUNKED_DRAWS: readonly Draw[] = [
  (r) => ['SETBIT', key(r), bit(r), oneOrZero(r)],
  (r) => ['SETBIT', key(r), bit(r), oneOrZero(r)],
  (r) => ['SETRANGE', key(r), byte(r), text(r)],
  (r) => ['SETRANGE', key(r), byte(r), text(r)],
  (r) => ['APPEND', key(r), text(r)],
  (r) => ['BITFIELD', key(r), ...several(r, 4, field), ...readField(r)],
  (r) => ['BITFIELD_RO', key(r), ...several(r, 3, readField)],
  (r) => ['GETBIT', key(r), bit(r)],
  (r) => ['GETRANGE', key(r), position(r, 1), position(r, 1)],
  (r) => [pick(r, ['GET', 'STRLEN', 'BITCOUNT']), key(r)],
  (r) => ['BITCOUNT', key(r), ...range(r)],
  (r) => ['BITPOS', key(r), oneOrZero(r), ...range(r)],
  (r) => ['BITPOS', key(r), oneOrZero(r), ...several(r, 1, () => [position(r, 1)])],
  (r) => ['BITOP', pick(r, ['AND', 'OR', 'XOR']), key(r), key(r), key(r)],
  (r) => (r.chance(1, 3) ? ['BITOP', 'NOT', key(r), key(r)] : ['COPY', key(r), key(r), 'REPLACE']),
  (r) => ['GETEX', key(r), ...pick(r, ['PXAT 4000000000000', 'PERSIST', 'PXAT 1']).split(' ')],
  (r) => (r.chance(1, 2) ? ['SET', key(r), text(r), 'GET', 'KEEPTTL'] : ['PEXPIRETIME', key(r)]),
];
