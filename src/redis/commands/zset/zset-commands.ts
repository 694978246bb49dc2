/** The commands of sorted sets. */
import type { CommandFlag, KeyCommand } from '../../command.js';
import { numKeysAt } from '../../key-positions.js';
import {
  GROW,
  GROW_FAST,
  keyCommand,
  NO_KEYS,
  ONE_KEY,
  READ,
  READ_FAST,
  TWO_KEYS,
  WRITE,
  WRITE_FAST,
} from '../command-specs.js';
import { arg } from '../data-arguments.js';
import { zadd, zincrby } from './add.js';
import { combine, combineAndStore, zintercard } from './combinations.js';
import { rankFrom, zcard, zmscore, zrandmember, zrem, zscan, zscore } from './members.js';
import { blockingPop, bzmpop, pop, zmpop } from './pops.js';
import { countRange, readRange, removeRange, zrangestore } from './ranges.js';

const BLOCKING: readonly CommandFlag[] = ['write', 'blocking'];
const BLOCKING_FAST: readonly CommandFlag[] = ['write', 'blocking', 'fast'];
const ALL_BUT_LAST = [1, -2, 1] as const;

function command(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  since: string,
  summary: string,
  run: KeyCommand['run'],
  keys = ONE_KEY,
): KeyCommand {
  return keyCommand('sorted-set', name, arity, flags, keys, since, summary, run);
}

/** The argument `at` says how many keys follow. */
function withNumKeys(at: number, base: KeyCommand): KeyCommand {
  return { ...base, flags: [...base.flags, 'movablekeys'], keys: NO_KEYS, findKeys: numKeysAt(at) };
}

/** A destination, then the number of sources. */
function withSources(base: KeyCommand): KeyCommand {
  const findKeys = (args: readonly Buffer[]): Buffer[] => {
    const sources = numKeysAt(2)(args);
    return sources.length === 0 ? [] : [arg(args, 1), ...sources];
  };
  return { ...withNumKeys(2, base), keys: ONE_KEY, findKeys };
}

export const ZSET_COMMANDS: readonly KeyCommand[] = [
  command('zadd', -4, GROW_FAST, '1.2.0', 'Adds members or changes their scores.', zadd),
  command('zincrby', 4, GROW_FAST, '1.2.0', 'Adds to the score of a member.', zincrby),
  command('zrem', -3, WRITE_FAST, '1.2.0', 'Removes members.', zrem),
  command('zcard', 2, READ_FAST, '1.2.0', 'Returns the number of members.', zcard),
  command('zscore', 3, READ_FAST, '1.2.0', 'Returns the score of a member.', zscore),
  command('zmscore', -3, READ_FAST, '6.2.0', 'Returns the scores of members.', zmscore),
  command('zrank', -3, READ_FAST, '2.0.0', 'Returns the rank of a member.', rankFrom('min')),
  command('zrevrank', -3, READ_FAST, '2.0.0', 'Returns the rank from the top.', rankFrom('max')),
  command('zrandmember', -2, READ, '6.2.0', 'Returns random members.', zrandmember),
  command('zscan', -3, READ, '2.8.0', 'Iterates over members and scores.', zscan),
  command('zrange', -4, READ, '1.2.0', 'Returns a range of members.', readRange({})),
  command('zrangestore', -5, GROW, '6.2.0', 'Stores a range of members.', zrangestore, TWO_KEYS),
  command(
    'zrevrange',
    -4,
    READ,
    '1.2.0',
    'Returns a range of ranks, descending.',
    readRange({ by: 'rank', isReverse: true }),
  ),
  command(
    'zrangebyscore',
    -4,
    READ,
    '1.0.5',
    'Returns the members in a range of scores.',
    readRange({ by: 'score', isReverse: false }),
  ),
  command(
    'zrevrangebyscore',
    -4,
    READ,
    '2.2.0',
    'Returns the members in a range of scores, descending.',
    readRange({ by: 'score', isReverse: true }),
  ),
  command(
    'zcount',
    4,
    READ_FAST,
    '2.0.0',
    'Counts the members in a range of scores.',
    countRange('score'),
  ),
  command(
    'zrangebylex',
    -4,
    READ,
    '2.8.9',
    'Returns the members in a range of names.',
    readRange({ by: 'lex', isReverse: false }),
  ),
  command(
    'zrevrangebylex',
    -4,
    READ,
    '2.8.9',
    'Returns the members in a range of names, descending.',
    readRange({ by: 'lex', isReverse: true }),
  ),
  command(
    'zlexcount',
    4,
    READ_FAST,
    '2.8.9',
    'Counts the members in a range of names.',
    countRange('lex'),
  ),
  command(
    'zremrangebyscore',
    4,
    WRITE,
    '1.2.0',
    'Removes the members in a range of scores.',
    removeRange('score'),
  ),
  command(
    'zremrangebylex',
    4,
    WRITE,
    '2.8.9',
    'Removes the members in a range of names.',
    removeRange('lex'),
  ),
  command(
    'zremrangebyrank',
    4,
    WRITE,
    '2.0.0',
    'Removes the members in a range of ranks.',
    removeRange('rank'),
  ),
  command('zpopmin', -2, WRITE_FAST, '5.0.0', 'Pops the lowest members.', pop('min')),
  command(
    'bzpopmin',
    -3,
    BLOCKING_FAST,
    '5.0.0',
    'Pops the lowest member, or waits for one.',
    blockingPop('min'),
    ALL_BUT_LAST,
  ),
  command('zpopmax', -2, WRITE_FAST, '5.0.0', 'Pops the highest members.', pop('max')),
  command(
    'bzpopmax',
    -3,
    BLOCKING_FAST,
    '5.0.0',
    'Pops the highest member, or waits for one.',
    blockingPop('max'),
    ALL_BUT_LAST,
  ),
  withNumKeys(
    1,
    command('zmpop', -4, WRITE, '7.0.0', 'Pops from the first set that exists.', zmpop),
  ),
  withNumKeys(
    2,
    command(
      'bzmpop',
      -5,
      BLOCKING,
      '7.0.0',
      'Pops from the first set that exists, or waits for one.',
      bzmpop,
    ),
  ),
  withNumKeys(
    1,
    command('zunion', -3, READ, '6.2.0', 'Returns the union of sets.', combine('zunion')),
  ),
  withSources(
    command(
      'zunionstore',
      -4,
      GROW,
      '2.0.0',
      'Stores the union of sets.',
      combineAndStore('zunion'),
    ),
  ),
  withNumKeys(
    1,
    command('zinter', -3, READ, '6.2.0', 'Returns the intersection of sets.', combine('zinter')),
  ),
  withSources(
    command(
      'zinterstore',
      -4,
      GROW,
      '2.0.0',
      'Stores the intersection of sets.',
      combineAndStore('zinter'),
    ),
  ),
  withNumKeys(
    1,
    command('zdiff', -3, READ, '6.2.0', 'Returns the difference of sets.', combine('zdiff')),
  ),
  withSources(
    command(
      'zdiffstore',
      -4,
      GROW,
      '6.2.0',
      'Stores the difference of sets.',
      combineAndStore('zdiff'),
    ),
  ),
  withNumKeys(
    1,
    command('zintercard', -3, READ, '7.0.0', 'Counts the members of an intersection.', zintercard),
  ),
];
