/** The table of the list commands. */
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
import { lindex, linsert, llen, lpos, lrange, lrem, lset, ltrim } from './elements.js';
import {
  blmove,
  blmpop,
  blockingPop,
  brpoplpush,
  lmove,
  lmpop,
  pop,
  push,
  rpoplpush,
} from './ends.js';

const BLOCKING_POP: readonly CommandFlag[] = [...WRITE, 'blocking'];
const BLOCKING_MOVE: readonly CommandFlag[] = [...GROW, 'blocking'];
const ALL_BUT_LAST = [1, -2, 1] as const;

const command = keyCommand.bind(undefined, 'list');

export const LIST_COMMANDS: readonly KeyCommand[] = [
  command(
    'lpush',
    -3,
    GROW_FAST,
    ONE_KEY,
    '1.0.0',
    'Prepend elements to a list',
    push('left', 'create'),
  ),
  command(
    'rpush',
    -3,
    GROW_FAST,
    ONE_KEY,
    '1.0.0',
    'Append elements to a list',
    push('right', 'create'),
  ),
  command(
    'lpushx',
    -3,
    GROW_FAST,
    ONE_KEY,
    '2.2.0',
    'Prepend if the list exists',
    push('left', 'skip'),
  ),
  command(
    'rpushx',
    -3,
    GROW_FAST,
    ONE_KEY,
    '2.2.0',
    'Append if the list exists',
    push('right', 'skip'),
  ),
  command(
    'lpop',
    -2,
    WRITE_FAST,
    ONE_KEY,
    '1.0.0',
    'Remove and get the first elements',
    pop('left'),
  ),
  command(
    'rpop',
    -2,
    WRITE_FAST,
    ONE_KEY,
    '1.0.0',
    'Remove and get the last elements',
    pop('right'),
  ),
  command(
    'blpop',
    -3,
    BLOCKING_POP,
    ALL_BUT_LAST,
    '2.0.0',
    'Pop the first element, or wait for one',
    blockingPop('left'),
  ),
  command(
    'brpop',
    -3,
    BLOCKING_POP,
    ALL_BUT_LAST,
    '2.0.0',
    'Pop the last element, or wait for one',
    blockingPop('right'),
  ),
  {
    ...command('lmpop', -4, WRITE, NO_KEYS, '7.0.0', 'Pop from one of several lists', lmpop),
    findKeys: numKeysAt(1),
  },
  {
    ...command(
      'blmpop',
      -5,
      ['write', 'blocking'],
      NO_KEYS,
      '7.0.0',
      'Pop from one of several lists, or wait',
      blmpop,
    ),
    findKeys: numKeysAt(2),
  },
  command('lmove', 5, GROW, TWO_KEYS, '6.2.0', 'Move an element from one list to another', lmove),
  command(
    'blmove',
    6,
    BLOCKING_MOVE,
    TWO_KEYS,
    '6.2.0',
    'Move an element, or wait for one',
    blmove,
  ),
  command('rpoplpush', 3, GROW, TWO_KEYS, '1.2.0', 'Move the last element to a list', rpoplpush),
  command(
    'brpoplpush',
    4,
    BLOCKING_MOVE,
    TWO_KEYS,
    '2.2.0',
    'Move the last element, or wait for one',
    brpoplpush,
  ),
  command('llen', 2, READ_FAST, ONE_KEY, '1.0.0', 'Get the length of a list', llen),
  command('lindex', 3, READ, ONE_KEY, '1.0.0', 'Get an element by its index', lindex),
  command('lset', 4, GROW, ONE_KEY, '1.0.0', 'Replace an element by its index', lset),
  command('lrange', 4, READ, ONE_KEY, '1.0.0', 'Get a range of elements', lrange),
  command('ltrim', 4, WRITE, ONE_KEY, '1.0.0', 'Keep only a range of elements', ltrim),
  command('linsert', 5, GROW, ONE_KEY, '2.2.0', 'Insert an element beside another', linsert),
  command('lrem', 4, WRITE, ONE_KEY, '1.0.0', 'Remove elements by their value', lrem),
  command('lpos', -3, READ, ONE_KEY, '6.0.6', 'Find the indexes of an element', lpos),
];
