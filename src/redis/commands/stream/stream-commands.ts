/** The table of the stream commands. */
import { COUNT_VALUES } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import {
  GROW_FAST,
  keyCommand,
  NO_KEYS,
  ONE_KEY,
  READ,
  READ_FAST,
  WRITE,
  WRITE_FAST,
} from '../command-specs.js';
import { xautoclaim, xclaim } from './claim.js';
import { xadd, xdel, xlen, xrange, xrevrange, xsetid, xtrim } from './entries.js';
import { xack, xpending } from './pending.js';
import { findStreamKeys } from './read-arguments.js';
import { xread, xreadgroup } from './read.js';
import { XGROUP, xgroup } from './xgroup.js';
import { XINFO, xinfo } from './xinfo.js';

const AFTER_SUBCOMMAND = [2, 2, 1] as const;

const command = keyCommand.bind(undefined, 'stream');

/** Redis counts the lookups of these writes as hits and misses. */
const CONSUMING: readonly KeyCommand[] = [
  {
    ...command(
      'xreadgroup',
      -7,
      ['write', 'blocking'],
      NO_KEYS,
      '5.0.0',
      'Read as a consumer of a group',
      xreadgroup,
    ),
    findKeys: findStreamKeys,
  },
  command('xack', -4, WRITE_FAST, ONE_KEY, '5.0.0', 'Acknowledge pending entries', xack),
  command('xclaim', -6, WRITE_FAST, ONE_KEY, '5.0.0', 'Take over pending entries', xclaim),
  command('xautoclaim', -6, WRITE_FAST, ONE_KEY, '6.2.0', 'Take over idle entries', xautoclaim),
];

export const STREAM_COMMANDS: readonly KeyCommand[] = [
  command('xadd', -5, GROW_FAST, ONE_KEY, '5.0.0', 'Append an entry to a stream', xadd),
  command('xtrim', -4, WRITE, ONE_KEY, '5.0.0', 'Remove the oldest entries', xtrim),
  command('xdel', -3, WRITE_FAST, ONE_KEY, '5.0.0', 'Remove entries by their ids', xdel),
  command('xsetid', -3, GROW_FAST, ONE_KEY, '5.0.0', 'Set the last id of a stream', xsetid),
  command('xlen', 2, READ_FAST, ONE_KEY, '5.0.0', 'Get the number of entries', xlen),
  command('xrange', -4, READ, ONE_KEY, '5.0.0', 'Get a range of entries', xrange),
  command('xrevrange', -4, READ, ONE_KEY, '5.0.0', 'Get a range, newest first', xrevrange),
  {
    ...command(
      'xread',
      -4,
      ['readonly', 'blocking'],
      NO_KEYS,
      '5.0.0',
      'Read entries after an id, or wait for them',
      xread,
    ),
    findKeys: findStreamKeys,
  },
  command('xpending', -3, READ, ONE_KEY, '5.0.0', 'List the pending entries of a group', xpending),
  {
    ...command(
      'xgroup',
      -2,
      WRITE,
      AFTER_SUBCOMMAND,
      '5.0.0',
      'Manage groups and consumers',
      xgroup,
    ),
    subcommands: XGROUP,
  },
  {
    ...command(
      'xinfo',
      -2,
      READ,
      AFTER_SUBCOMMAND,
      '5.0.0',
      'Describe a stream or its groups',
      xinfo,
    ),
    subcommands: XINFO,
  },
  ...CONSUMING.map((consuming): KeyCommand => ({ ...consuming, counting: COUNT_VALUES })),
];
