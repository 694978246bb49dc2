/** The table of the list commands. */

import type { CommandFlag, KeyCommand } from '../../command.js';
import { numKeysAt } from '../../key-positions.js';
import {
  ALL_BUT_LAST,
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
import { lindex, linsert, llen, lpos, lrange, lrem, lset, ltrim } from './elements.js';
import { blmove, blmpop, blockingPop, brpoplpush, lmove, lmpop, pop, push, rpoplpush } from './ends.js';

const BLOCKING_POP: readonly CommandFlag[] = [...WRITE, 'blocking'];
const BLOCKING_MOVE: readonly CommandFlag[] = [...GROW, 'blocking'];

export const LIST_COMMANDS: readonly KeyCommand[] = [
  keyCommand('lpush', -3, GROW_FAST, ONE_KEY, push('left', 'create')),
  keyCommand('rpush', -3, GROW_FAST, ONE_KEY, push('right', 'create')),
  keyCommand('lpushx', -3, GROW_FAST, ONE_KEY, push('left', 'skip')),
  keyCommand('rpushx', -3, GROW_FAST, ONE_KEY, push('right', 'skip')),
  keyCommand('lpop', -2, WRITE_FAST, ONE_KEY, pop('left')),
  keyCommand('rpop', -2, WRITE_FAST, ONE_KEY, pop('right')),
  keyCommand('blpop', -3, BLOCKING_POP, ALL_BUT_LAST, blockingPop('left')),
  keyCommand('brpop', -3, BLOCKING_POP, ALL_BUT_LAST, blockingPop('right')),
  { ...keyCommand('lmpop', -4, WRITE, NO_KEYS, lmpop), findKeys: numKeysAt(1) },
  { ...keyCommand('blmpop', -5, ['write', 'blocking'], NO_KEYS, blmpop), findKeys: numKeysAt(2) },
  keyCommand('lmove', 5, GROW, TWO_KEYS, lmove),
  keyCommand('blmove', 6, BLOCKING_MOVE, TWO_KEYS, blmove),
  keyCommand('rpoplpush', 3, GROW, TWO_KEYS, rpoplpush),
  keyCommand('brpoplpush', 4, BLOCKING_MOVE, TWO_KEYS, brpoplpush),
  keyCommand('llen', 2, READ_FAST, ONE_KEY, llen),
  keyCommand('lindex', 3, READ, ONE_KEY, lindex),
  keyCommand('lset', 4, GROW, ONE_KEY, lset),
  keyCommand('lrange', 4, READ, ONE_KEY, lrange),
  keyCommand('ltrim', 4, WRITE, ONE_KEY, ltrim),
  keyCommand('linsert', 5, GROW, ONE_KEY, linsert),
  keyCommand('lrem', 4, WRITE, ONE_KEY, lrem),
  keyCommand('lpos', -3, READ, ONE_KEY, lpos),
];
