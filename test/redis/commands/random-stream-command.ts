/**
 * Generates random stream commands that never block. Most ids are `5-n`, so that commands hit each other's entries. An
 * entry is idle either very briefly or for decades.
 */

import type { Prng } from '../../../src/base/prng.js';
import type { Answer } from './command-runner.js';
import { type Draw, integer, key, pick, several, small } from './draws.js';

const MAX = '18446744073709551615';
const LOW_IDS = ['0', '0-0', '0-*', '1', '4-*', '05-+3', ' 5-1', `4-${2n ** 50n}`];
const BAD_IDS = ['', 'x', '5-', '5--1', '5-1-*', '5-1 ', '(', '(-', '$', '>', '-', '+', `${MAX}0`];
const ODD_IDS = [...LOW_IDS, ...BAD_IDS, '(0-0', MAX, `${MAX}-${MAX}`, `(${MAX}-${MAX}`];

const mostly = (r: Prng, usual: string, rare: readonly string[]): string => (r.chance(1, 8) ? pick(r, rare) : usual);
const maybe = (r: Prng, ...words: string[]): string[] => (r.chance(1, 3) ? words : []);
const stray: Draw = (r) => (r.chance(1, 20) ? [pick(r, ['x', 'COUNT', 'LIMIT', 'NOACK'])] : []);

const stream = (r: Prng): string => mostly(r, 'stream', [key(r)]);
/** For commands whose errors repeat the key. */
const groupAt: Draw = (r) => [mostly(r, 'stream', ['a', 'b']), mostly(r, 'g', ['', 'h', 'g'.repeat(150)])];
const consumer = (r: Prng): string => pick(r, ['ann', 'bob', '', 'c'.repeat(150)]);
const usualId = (r: Prng): string => `5-${r.below(2 ** (1 + r.below(9)))}`;
const id = (r: Prng): string => mostly(r, usualId(r), ODD_IDS);
const ids: Draw = (r) => [id(r), ...several(r, 4, () => [usualId(r)])];
const bound = (r: Prng, end: string): string => pick(r, [end, end, id(r), `(${id(r)}`]);
const count: Draw = (r) => maybe(r, 'COUNT', small(r));
const idle = (r: Prng): string => mostly(r, pick(r, ['0', '100000000']), ['-1', 'x']);
const entriesRead: Draw = (r) => maybe(r, 'ENTRIESREAD', small(r));

const trimming: Draw = (r) => {
  const sign = several(r, 1, () => [pick(r, ['~', '~', '='])]);
  const rule = r.chance(1, 2)
    ? ['MAXLEN', ...sign, mostly(r, String(r.below(400)), [small(r)])]
    : ['MINID', ...sign, id(r)];
  return [...rule, ...maybe(r, 'LIMIT', small(r))];
};

const xadd: Draw = (r) => [
  ...['XADD', stream(r), ...(r.chance(1, 20) ? several(r, 2, trimming) : []), ...maybe(r, 'NOMKSTREAM')],
  ...[mostly(r, '5-*', [...LOW_IDS, ...BAD_IDS]), 'f', small(r), ...maybe(r, '', '\xff'), ...stray(r)],
];

const xreadgroup: Draw = (r) => {
  const [at = '', group = ''] = groupAt(r);
  const sources = r.chance(1, 5) ? [at, 'stream', '>', id(r)] : [at, mostly(r, '>', ['0', id(r)])];
  return ['XREADGROUP', 'GROUP', group, consumer(r), ...count(r), ...stray(r), 'STREAMS', ...sources, ...stray(r)];
};

const xclaim: Draw = (r) => [
  ...['XCLAIM', ...groupAt(r), consumer(r), idle(r), ...ids(r), ...maybe(r, 'FORCE'), ...maybe(r, 'JUSTID')],
  ...[...maybe(r, pick(r, ['TIME', 'IDLE']), small(r)), ...maybe(r, 'RETRYCOUNT', integer(r))],
  ...(r.chance(1, 10) ? ['LASTID', usualId(r)] : stray(r)),
];

const xgroup: Draw = (r) => {
  if (r.chance(1, 10)) return ['XGROUP', pick(r, ['DESTROY', 'BUILD']), ...groupAt(r)];
  if (r.chance(1, 2)) return ['XGROUP', 'setid', ...groupAt(r), id(r), ...entriesRead(r), ...stray(r)];
  return ['XGROUP', pick(r, ['CREATECONSUMER', 'DELCONSUMER']), ...groupAt(r), consumer(r), ...stray(r)];
};

export const STREAM_DRAWS: readonly Draw[] = [
  ...[xadd, xadd, xadd, xadd, xadd, xadd, xreadgroup, xreadgroup, xclaim, xgroup],
  (r) => ['XGROUP', 'CREATE', ...groupAt(r), pick(r, ['0', '$', id(r)]), ...maybe(r, 'MKSTREAM'), ...entriesRead(r)],
  (r) => (r.chance(1, 3) ? ['XTRIM', stream(r), ...trimming(r), ...stray(r)] : ['XLEN', stream(r)]),
  (r) => (r.chance(1, 2) ? ['XDEL', stream(r), ...ids(r)] : ['COPY', 'stream', key(r), 'REPLACE']),
  (r) => ['XRANGE', stream(r), bound(r, '-'), bound(r, '+'), ...count(r), ...stray(r)],
  (r) => ['XREVRANGE', stream(r), bound(r, '+'), bound(r, '-'), ...count(r)],
  (r) => ['XREAD', ...count(r), ...stray(r), 'STREAMS', stream(r), stream(r), id(r), mostly(r, id(r), ['+'])],
  (r) => [
    'XSETID',
    stream(r),
    `5-${r.below(20)}`,
    ...maybe(r, 'ENTRIESADDED', small(r)),
    ...maybe(r, 'MAXDELETEDID', id(r)),
  ],
  (r) => ['XACK', ...groupAt(r), ...ids(r)],
  (r) => ['XPENDING', ...groupAt(r), ...stray(r)],
  (r) => [
    'XPENDING',
    ...groupAt(r),
    ...maybe(r, 'IDLE', idle(r)),
    bound(r, '-'),
    bound(r, '+'),
    small(r),
    ...maybe(r, consumer(r)),
  ],
  (r) => ['XAUTOCLAIM', ...groupAt(r), consumer(r), idle(r), bound(r, '-'), ...count(r), ...maybe(r, 'JUSTID')],
  (r) => ['XINFO', 'STREAM', stream(r), ...maybe(r, 'FULL', ...count(r)), ...stray(r)],
  (r) => (r.chance(2, 3) ? ['XINFO', 'GROUPS', stream(r)] : ['XINFO', 'CONSUMERS', ...groupAt(r)]),
];

const VARYING = new Set(['radix-tree-keys', 'radix-tree-nodes', 'idle', 'seen-time', 'inactive', 'active-time']);

/** Replaces the times and the sizes of Redis' internal structures with nil in a reply of XINFO or XPENDING. */
export function withoutStreamTimes(answer: Answer): Answer {
  if (!Array.isArray(answer)) return answer;
  const items = answer as readonly Answer[];
  const textAt = (i: number): string => {
    const item = items[i];
    return Buffer.isBuffer(item) ? item.toString() : '';
  };
  const isPendingEntry = items.length > 2 && /^\d+-\d+$/.test(textAt(0));
  return items.map((item, i) =>
    (VARYING.has(textAt(i - 1)) && item !== -1) || (isPendingEntry && i === items.length - 2)
      ? null
      : withoutStreamTimes(item),
  );
}
