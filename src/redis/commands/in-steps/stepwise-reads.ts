/** Gives the read commands that can be large their stepwise forms. See docs/internals/redis.md. */

import type { DataCommand } from '../../command.js';
import type { StepwiseRead } from '../../large-reads/large-read.js';
import { combineSets, combineSortedSets, sintercard, zintercard } from './algebra.js';
import { dump } from './dump.js';
import { hgetall, hkeys, hmget, hvals, lrange, mget, smembers, smismember, xrange, zmscore, zrange } from './ranges.js';
import { sort } from './sort.js';

const STEPWISE_READS: Readonly<Record<string, StepwiseRead>> = {
  ...{ mget, hgetall, hkeys, hvals, hmget, lrange, smembers, smismember, zmscore },
  ...{ sintercard, zintercard, dump, sort, sort_ro: sort },
  zrange: zrange({}),
  zrevrange: zrange({ by: 'rank', isReverse: true }),
  zrangebyscore: zrange({ by: 'score', isReverse: false }),
  zrevrangebyscore: zrange({ by: 'score', isReverse: true }),
  zrangebylex: zrange({ by: 'lex', isReverse: false }),
  zrevrangebylex: zrange({ by: 'lex', isReverse: true }),
  xrange: xrange(false),
  xrevrange: xrange(true),
  sunion: combineSets('zunion'),
  sinter: combineSets('zinter'),
  sdiff: combineSets('zdiff'),
  zunion: combineSortedSets('zunion'),
  zinter: combineSortedSets('zinter'),
  zdiff: combineSortedSets('zdiff'),
};

export function withStepwiseRead(command: DataCommand): DataCommand {
  const inSteps = STEPWISE_READS[command.name];
  return inSteps === undefined ? command : { ...command, inSteps };
}
