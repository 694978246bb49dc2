/** Random commands on hashes and sets. Counts ask for nothing or for all, so that no answer depends on chance. */

import type { Prng } from '../../../src/base/prng.js';
import { type Draw, integer, key, keys, pick, several, small, value } from './draws.js';

const LONG = [64, 65, 255, 256, 257, 999, 1000].map((length) => 'x'.repeat(length));
const COUNTS = ['0', '5000', 'x', '-9223372036854775808', '9223372036854775807'];
const SCAN_OPTIONS = ['MATCH 1*', 'match *', 'MATCH ?', 'COUNT 0', 'TYPE set', 'MATCH', 'NOVALUES'];

const text = (r: Prng): string => (r.chance(1, 8) ? pick(r, LONG) : value(r));
const name = (r: Prng): string => (r.chance(2, 3) ? small(r) : text(r));
const names: Draw = (r) => [name(r), ...several(r, 4, () => [name(r)])];
const pairs: Draw = (r) => names(r).flatMap((field) => [field, text(r)]);
/** More than the packed form takes, and at times more than a listpack or an intset. */
const many: Draw = (r) => Array.from({ length: r.chance(1, 8) ? 520 : 135 }, (_, i) => String(100 - i));
const scan: Draw = (r) => [
  ...[key(r), pick(r, ['0', '0', '0', 'x']), 'COUNT', '10000'],
  ...several(r, 1, () => pick(r, SCAN_OPTIONS).split(' ')),
];

/** Times are in the past or decades away, so that no answer depends on the clock. */
const SECONDS = ['0', '1', '4000000000', '4000000001', '70368744177', '70368744178', '-1', 'x'];
const MILLISECONDS = ['1', '4000000000000', '4000000000001', '70368744177663', '70368744177664'];
const CONDITIONS = ['NX', 'XX', 'gt', 'LT', 'x'];

const fields: Draw = (r) => {
  const named = r.chance(1, 6) ? many(r) : names(r);
  const count = r.chance(1, 20) ? small(r) : String(named.length);
  return [r.chance(1, 30) ? 'x' : 'FIELDS', count, ...named];
};
const expireFields: Draw = (r) => {
  const [command, times] = r.chance(1, 2) ? ['HEXPIREAT', SECONDS] : ['HPEXPIREAT', MILLISECONDS];
  return [command, key(r), pick(r, times), ...several(r, 1, () => [pick(r, CONDITIONS)]), ...fields(r)];
};

export const TABLE_DRAWS: readonly Draw[] = [
  ...[expireFields, expireFields, expireFields],
  (r) => [pick(r, ['HEXPIRE', 'HPEXPIRE']), key(r), pick(r, ['0', '-1', '9223372036854775807']), ...fields(r)],
  (r) => [pick(r, ['HEXPIRETIME', 'HPEXPIRETIME', 'HPERSIST']), key(r), ...fields(r)],
  (r) => ['HPEXPIRETIME', key(r), ...fields(r)],
  (r) => ['HSET', key(r), ...pairs(r)],
  (r) => ['HSET', key(r), ...many(r).flatMap((field) => [field, value(r)])],
  (r) => [pick(r, ['HSET', 'HMSET']), key(r), ...names(r)],
  (r) => ['HSETNX', key(r), name(r), text(r)],
  (r) => ['HINCRBY', key(r), name(r), integer(r)],
  (r) => ['HINCRBYFLOAT', key(r), name(r), r.chance(1, 10) ? 'inf' : value(r)],
  (r) => ['HDEL', key(r), ...(r.chance(1, 5) ? many(r) : names(r))],
  (r) => [pick(r, ['HGET', 'HEXISTS', 'HSTRLEN']), key(r), name(r)],
  (r) => ['HMGET', key(r), ...names(r)],
  (r) => [pick(r, ['HLEN', 'HKEYS', 'HVALS', 'HGETALL']), key(r)],
  (r) => ['HRANDFIELD', key(r), pick(r, COUNTS), ...several(r, 2, () => ['WITHVALUES'])],
  (r) => [pick(r, ['HSCAN', 'SSCAN']), ...scan(r)],
  (r) => ['SADD', key(r), ...names(r)],
  (r) => ['SADD', key(r), ...(r.chance(1, 2) ? many(r) : names(r))],
  (r) => ['SREM', key(r), ...(r.chance(1, 5) ? many(r) : names(r))],
  (r) => ['SMOVE', key(r), key(r), name(r)],
  (r) => ['SISMEMBER', key(r), name(r)],
  (r) => ['SMISMEMBER', key(r), ...names(r)],
  (r) => [pick(r, ['SCARD', 'SMEMBERS']), key(r)],
  (r) => [pick(r, ['SPOP', 'SRANDMEMBER']), key(r), pick(r, COUNTS), ...(r.chance(1, 9) ? ['x'] : [])],
  (r) => [pick(r, ['SINTER', 'SUNION', 'SDIFF']), ...keys(r), ...several(r, 1, keys)],
  (r) => [pick(r, ['SINTERSTORE', 'SUNIONSTORE', 'SDIFFSTORE']), key(r), ...keys(r)],
  (r) => [
    'SINTERCARD',
    pick(r, ['2', '2', '2', '1', '0', '9', 'x']),
    key(r),
    key(r),
    ...several(r, 1, () => ['LIMIT', small(r)]),
  ],
];

/** The commands whose answers have no order when Redis holds a hash table. */
export const UNORDERED_OF_TABLES =
  'hkeys hvals hgetall hrandfield hscan smembers spop srandmember sscan sinter sunion sdiff'.split(' ');
