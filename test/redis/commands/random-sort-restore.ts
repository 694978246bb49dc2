/** Random SORT and RESTORE commands. No ALPHA: Redis orders by its locale, and leaves ties in any order. */

import { type Draw, key, pick, several, small } from './draws.js';

const PATTERNS = ['*', 'd*', '*->1', '*->', 'none*'];
/** DUMP of Redis 7.0.15 for a string and for a set, then bytes that are no payload. */
const PAYLOADS = ['00036162630a00d9ac303d4172a2e2', '0b0c0200000002000000010002000a006f7938b134eb202e', '00'].map(
  (hex) => Buffer.from(hex, 'hex').toString('latin1'),
);
const RESTORE_OPTIONS = ['REPLACE', 'REPLACE', 'IDLETIME 5', 'IDLETIME -1', 'FREQ 5', 'FREQ 256', 'FREQ'];

const sortOption: Draw = (r) =>
  [
    ['BY', pick(r, PATTERNS)],
    ['BY', 'none*'],
    ['GET', pick(r, ['#', 'a', ...PATTERNS])],
    ['LIMIT', small(r), small(r)],
    ['STORE', key(r)],
    [pick(r, ['ASC', 'DESC', 'desc', 'bad'])],
  ][r.below(6)] as string[];

export const SORT_RESTORE_DRAWS: readonly Draw[] = [
  (r) => [pick(r, ['SORT', 'SORT', 'SORT_RO']), key(r), ...several(r, 4, sortOption)],
  (r) => ['SORT', key(r), 'BY', 'nosort', 'STORE', key(r), ...several(r, 2, sortOption)],
  (r) => [
    ...['RESTORE', key(r), pick(r, ['0', '0', '1', '4000000000000', '-1', 'x']), pick(r, PAYLOADS)],
    ...['ABSTTL', ...several(r, 2, () => pick(r, RESTORE_OPTIONS).split(' '))],
  ],
];
