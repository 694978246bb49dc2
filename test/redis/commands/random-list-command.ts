/** Random list commands, with lists beyond the packed form. None of them waits. */

import type { Prng } from '../../../src/base/prng.js';
import { type Draw, integer, key, pick, several, small, value } from './draws.js';

const LENGTHS = [48, 49, 63, 64, 200, 500, 870, 1500];

const list = (r: Prng): string => (r.chance(1, 3) ? key(r) : pick(r, ['list', 'queue']));
const side = (r: Prng): string => (r.chance(1, 20) ? 'UP' : pick(r, ['LEFT', 'right']));
const badTimeout = (r: Prng): string => pick(r, ['-1', 'x', '']);
const index = (r: Prng): string => pick(r, [small(r), small(r), integer(r), String(r.below(800) - 400)]);
/** LSET of Redis 7.4 cuts its index to 32 bits, and so overwrites an element instead of failing. */
const narrowIndex = (r: Prng): string => index(r).slice(0, 9);

function element(r: Prng): string {
  if (r.chance(7, 8)) return value(r);
  return pick(r, ['x', 'y']).repeat(LENGTHS[r.below(LENGTHS.length)] as number);
}

const elements: Draw = (r) => several(r, r.chance(1, 4) ? 300 : 4, () => [element(r)]);

const multiPop: Draw = (r) => [
  ...[r.chance(1, 6) ? small(r) : '2', list(r), list(r), side(r)],
  ...several(r, 2, () => ['COUNT', index(r)]),
];

export const LIST_DRAWS: readonly Draw[] = [
  (r) => ['LPUSH', list(r), ...elements(r)],
  (r) => ['RPUSH', list(r), ...elements(r)],
  (r) => [pick(r, ['LPUSHX', 'RPUSHX']), list(r), ...elements(r)],
  (r) => [pick(r, ['LPOP', 'RPOP']), list(r), ...several(r, 2, () => [index(r)])],
  (r) => ['LMPOP', ...multiPop(r)],
  (r) => ['LMOVE', list(r), list(r), side(r), side(r)],
  (r) => ['RPOPLPUSH', list(r), list(r)],
  (r) => ['LLEN', list(r)],
  (r) => ['LINDEX', list(r), index(r)],
  (r) => ['LSET', list(r), narrowIndex(r), element(r)],
  (r) => ['LRANGE', list(r), index(r), index(r)],
  (r) => ['LTRIM', list(r), ...(r.chance(1, 4) ? [index(r), index(r)] : [`${r.below(40)}`, `-${1 + r.below(40)}`])],
  (r) => ['LINSERT', list(r), pick(r, ['BEFORE', 'after', 'AT']), element(r), element(r)],
  (r) => ['LREM', list(r), index(r), element(r)],
  (r) => ['LPOS', list(r), element(r), ...several(r, 3, () => [pick(r, ['RANK', 'COUNT', 'MAXLEN']), small(r)])],
  (r) =>
    r.chance(1, 2)
      ? ['BLMPOP', badTimeout(r), ...multiPop(r)]
      : ['BLMOVE', list(r), list(r), side(r), side(r), badTimeout(r)],
  (r) => ['COPY', list(r), key(r), 'REPLACE'],
];
