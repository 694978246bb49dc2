/** The table of the stream commands. */

import { COUNT_VALUES } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import {
  AFTER_SUBCOMMAND,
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
import { xadd, xdel, xlen, xrange, xsetid, xtrim } from './entries.js';
import { xack, xpending } from './pending.js';
import { findStreamKeys } from './read-arguments.js';
import { xread, xreadgroup } from './read.js';
import { XGROUP, xgroup } from './xgroup.js';
import { XINFO, xinfo } from './xinfo.js';

/** Redis counts the lookups of these writes as hits and misses. */
const CONSUMING: readonly KeyCommand[] = [
  {
    ...keyCommand('xreadgroup', -7, ['write', 'blocking'], NO_KEYS, xreadgroup),
    findKeys: findStreamKeys,
  },
  keyCommand('xack', -4, WRITE_FAST, ONE_KEY, xack),
  keyCommand('xclaim', -6, WRITE_FAST, ONE_KEY, xclaim),
  keyCommand('xautoclaim', -6, WRITE_FAST, ONE_KEY, xautoclaim),
];

export const STREAM_COMMANDS: readonly KeyCommand[] = [
  keyCommand('xadd', -5, GROW_FAST, ONE_KEY, xadd),
  keyCommand('xtrim', -4, WRITE, ONE_KEY, xtrim),
  keyCommand('xdel', -3, WRITE_FAST, ONE_KEY, xdel),
  keyCommand('xsetid', -3, GROW_FAST, ONE_KEY, xsetid),
  keyCommand('xlen', 2, READ_FAST, ONE_KEY, xlen),
  keyCommand('xrange', -4, READ, ONE_KEY, xrange(false)),
  keyCommand('xrevrange', -4, READ, ONE_KEY, xrange(true)),
  {
    ...keyCommand('xread', -4, ['readonly', 'blocking'], NO_KEYS, xread),
    findKeys: findStreamKeys,
  },
  keyCommand('xpending', -3, READ, ONE_KEY, xpending),
  { ...keyCommand('xgroup', -2, WRITE, AFTER_SUBCOMMAND, xgroup), subcommands: XGROUP },
  { ...keyCommand('xinfo', -2, READ, AFTER_SUBCOMMAND, xinfo), subcommands: XINFO },
  ...CONSUMING.map((consuming): KeyCommand => ({ ...consuming, counting: COUNT_VALUES })),
];
