/** All commands on keys and values. */

import type { DataCommand } from '../command.js';
import { BITFIELD_COMMANDS } from './bitfield.js';
import { BIT_COMMANDS } from './bits.js';
import { COUNTER_COMMANDS } from './counters.js';
import { DUMP_COMMANDS } from './dump.js';
import { EXPIRE_COMMANDS } from './expire.js';
import { GEO_COMMANDS } from './geo/geo-commands.js';
import { HASH_COMMANDS } from './hash/hash-commands.js';
import { HYPERLOGLOG_COMMANDS } from './hyperloglog/hyperloglog-commands.js';
import { withStepwiseRead } from './in-steps/stepwise-reads.js';
import { KEY_COMMANDS } from './keys.js';
import { KEYSPACE_COMMANDS } from './keyspace.js';
import { LCS_COMMANDS } from './lcs.js';
import { LIST_COMMANDS } from './list/list-commands.js';
import { PUBLISH_COMMANDS } from './publish.js';
import { SET_COMMANDS } from './set.js';
import { SET_ALGEBRA_COMMANDS } from './set/algebra-commands.js';
import { SET_MEMBER_COMMANDS } from './set/member-commands.js';
import { SORT_COMMANDS } from './sort/sort.js';
import { STREAM_COMMANDS } from './stream/stream-commands.js';
import { STRING_COMMANDS } from './strings.js';
import { ZSET_COMMANDS } from './zset/zset-commands.js';

export const DATA_COMMANDS: readonly DataCommand[] = [
  ...STRING_COMMANDS,
  ...SET_COMMANDS,
  ...COUNTER_COMMANDS,
  ...LCS_COMMANDS,
  ...HASH_COMMANDS,
  ...SET_MEMBER_COMMANDS,
  ...SET_ALGEBRA_COMMANDS,
  ...ZSET_COMMANDS,
  ...KEY_COMMANDS,
  ...PUBLISH_COMMANDS,
  ...SORT_COMMANDS,
  ...DUMP_COMMANDS,
  ...EXPIRE_COMMANDS,
  ...KEYSPACE_COMMANDS,
  ...BIT_COMMANDS,
  ...BITFIELD_COMMANDS,
  ...LIST_COMMANDS,
  ...STREAM_COMMANDS,
  ...GEO_COMMANDS,
  ...HYPERLOGLOG_COMMANDS,
].map(withStepwiseRead);
