/**
 * Random commands of sorted sets. Ranges of names are defined for equal scores only, so they have a key of their own.
 * ZSCAN and ZRANDMEMBER ask for everything, so chance decides nothing.
 */

import type { Prng } from '../../../src/base/prng.js';
import { type Draw, integer, key, pick, several, small, value } from './draws.js';

const SCORES = ['0', '-0', '1', '1', '-1', '0.1', '1e17', '-1e300', '5e-324', 'inf', '-inf', '0x10'];
const BAD_SCORES = ['nan', '', ' 1', '1 ', ' ', '1e999', '1e-999', 'x', '1\0x', '1e'];
const LEX = 'lex';

const rarely = (r: Prng, words: readonly string[]): string[] => (r.chance(1, 12) ? [pick(r, words)] : []);
const maybe = (r: Prng, ...words: string[]): string[] => (r.chance(1, 2) ? words : []);
const zkey = (r: Prng): string => (r.chance(1, 5) ? key(r) : pick(r, ['z1', 'z2', 'z3']));
const count = (r: Prng): string => (r.chance(1, 8) ? integer(r) : small(r));
const goodScore = (r: Prng): string => (r.chance(1, 2) ? pick(r, SCORES) : String(r.below(60) - 20));
const score = (r: Prng): string => rarely(r, BAD_SCORES)[0] ?? goodScore(r);
const numbered = (r: Prng): string => `m${r.below(400)}`;

function member(r: Prng): string {
  if (r.chance(1, 10)) return 'L'.repeat(Number(pick(r, ['63', '64', '127', '128', '300']))) + String(r.below(3));
  return r.chance(1, 2) ? value(r) : numbered(r);
}

const members: Draw = (r) => [member(r), ...several(r, 8, () => [member(r)])];
const ranks: Draw = (r) => [count(r), count(r)];
const scores: Draw = (r) => [0, 1].map(() => pick(r, ['', '(']) + score(r));
const names: Draw = (r) =>
  [0, 1].map(() => (r.chance(1, 3) ? pick(r, ['-', '+', '-', '+', '', '+x']) : pick(r, ['(', '[']) + member(r)));
const limit: Draw = (r) => [...maybe(r, 'LIMIT', count(r), count(r)), ...rarely(r, ['LIMIT', 'REV', 'WITHSCORES'])];
const withScores: Draw = (r) => maybe(r, 'WITHSCORES');

const range: Draw = (r) => {
  if (r.chance(1, 3)) return [zkey(r), ...ranks(r), ...(r.chance(1, 5) ? limit(r) : [])];
  if (r.chance(1, 3)) return [LEX, ...names(r), 'BYLEX', ...limit(r)];
  return [zkey(r), ...scores(r), 'BYSCORE', ...limit(r)];
};

const sources: Draw = (r) => {
  const keys = [zkey(r), ...several(r, 2, () => [zkey(r)])];
  return [rarely(r, ['0', '-1', '1', '99', 'x'])[0] ?? String(keys.length), ...keys];
};

const weighted: Draw = (r) => {
  const words = sources(r);
  const weights = maybe(r, 'WEIGHTS', ...words.slice(1).map(() => score(r)));
  return [...words, ...weights, ...maybe(r, 'AGGREGATE', pick(r, ['SUM', 'min', 'MAX', 'x']))];
};

const addOption: Draw = (r) => [pick(r, ['NX', 'XX', 'GT', 'lt', 'CH', 'INCR'])];

export const ZSET_DRAWS: readonly Draw[] = [
  (r) => ['ZADD', zkey(r), ...several(r, 3, addOption), ...several(r, 2, () => [score(r), member(r)])],
  (r) => ['ZADD', zkey(r), ...several(r, 2, addOption), ...members(r).flatMap((name) => [goodScore(r), name])],
  (r) => ['ZADD', zkey(r), ...members(r).flatMap((name) => [goodScore(r), name])],
  (r) => ['ZADD', zkey(r), 'CH', ...several(r, 250, () => [goodScore(r), numbered(r)])],
  (r) => ['ZADD', LEX, ...several(r, 100, () => ['7', member(r)])],
  (r) => ['ZINCRBY', zkey(r), score(r), member(r)],
  (r) => [pick(r, ['ZREM', 'ZMSCORE']), zkey(r), ...members(r)],
  (r) => [pick(r, ['ZSCORE', 'ZRANK', 'ZREVRANK']), zkey(r), member(r)],
  (r) => [pick(r, ['ZRANK', 'ZREVRANK']), zkey(r), member(r), pick(r, ['WITHSCORE', 'withscore', 'x'])],
  (r) => ['ZCARD', zkey(r)],
  (r) => ['ZRANGE', zkey(r), '0', '-1', 'WITHSCORES'],
  (r) => ['ZRANGE', ...range(r), ...maybe(r, 'REV'), ...withScores(r)],
  (r) => ['ZRANGESTORE', zkey(r), ...range(r), ...maybe(r, 'REV')],
  (r) => [pick(r, ['ZREVRANGE', 'ZREMRANGEBYRANK']), zkey(r), ...ranks(r)],
  (r) => [pick(r, ['ZRANGEBYSCORE', 'ZREVRANGEBYSCORE']), zkey(r), ...scores(r), ...withScores(r), ...limit(r)],
  (r) => [pick(r, ['ZRANGEBYLEX', 'ZREVRANGEBYLEX']), LEX, ...names(r), ...limit(r)],
  (r) => [pick(r, ['ZCOUNT', 'ZREMRANGEBYSCORE']), zkey(r), ...scores(r)],
  (r) => [pick(r, ['ZLEXCOUNT', 'ZREMRANGEBYLEX']), LEX, ...names(r)],
  (r) => [pick(r, ['ZPOPMIN', 'ZPOPMAX']), zkey(r), ...maybe(r, count(r)), ...rarely(r, ['1'])],
  (r) => ['ZMPOP', ...sources(r), pick(r, ['MIN', 'max']), ...maybe(r, 'COUNT', count(r)), ...rarely(r, ['COUNT'])],
  (r) => [pick(r, ['ZUNION', 'ZINTER', 'ZDIFF']), ...weighted(r), ...withScores(r)],
  (r) => [pick(r, ['ZUNIONSTORE', 'ZINTERSTORE']), zkey(r), ...weighted(r)],
  (r) => ['ZDIFFSTORE', zkey(r), ...sources(r), ...rarely(r, ['WITHSCORES'])],
  (r) => ['ZINTERCARD', ...sources(r), ...maybe(r, 'LIMIT', count(r))],
  (r) => ['ZRANDMEMBER', zkey(r), pick(r, ['0', '100000', 'x', '9223372036854775807']), ...withScores(r)],
  (r) => ['ZSCAN', zkey(r), '0', 'COUNT', '100000', ...maybe(r, 'MATCH', 'm1*'), ...rarely(r, ['x'])],
  (r) => ['COPY', pick(r, ['z1', LEX]), zkey(r), 'REPLACE'],
];
