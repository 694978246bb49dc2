/** Commands that set and read the expiry of the fields of a hash. */

import { arg, countArg, isWord, positionArg } from '../../arguments/data-arguments.js';
import { goneAfter, invalidExpireTime, lastMsOf } from '../../arguments/expiry-time.js';
import { NO_EXPIRY } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { FIELD_LAST_MS_MAX } from '../../types/table/field-expiries.js';
import { GROW_FAST, keyCommand, ONE_KEY, READ_FAST, WRITE_FAST } from '../command-specs.js';
import { conditionOf, isAllowed } from '../expire.js';
import { saveTable } from '../table/table-changes.js';
import { hashToChange, hashToRead } from './open-hash.js';

// The replies for one field.
const NO_FIELD = -2;
const NO_TTL = -1;
const NOT_ALLOWED = 0;
const CHANGED = 1;
const DELETED = 2;

const NO_FIELDS_WORD = new RedisError('ERR Mandatory argument FIELDS is missing or not at the right position');
const BAD_COUNT = new RedisError('ERR Number of fields must be a positive integer');
const BAD_EXPIRE_COUNT = new RedisError('ERR Parameter `numFields` should be greater than 0');
const WRONG_COUNT = new RedisError('ERR The `numfields` parameter must match the number of arguments');

/** Parses `FIELDS count field...`, which begins at argument `at`. @throws RedisError */
function fieldsArg(args: readonly Buffer[], at: number, badCount = BAD_COUNT): Buffer[] {
  if (!isWord(arg(args, at), 'fields')) throw NO_FIELDS_WORD;
  if (countArg(args, at + 1, 1, badCount) !== args.length - at - 2) throw WRONG_COUNT;
  return args.slice(at + 2);
}

function setter(command: string, unitMs: number, isRelative: boolean): KeyCommand {
  return keyCommand(command, -6, GROW_FAST, ONE_KEY, (keyspace, args): Reply => {
    const key = arg(args, 1);
    const hash = hashToChange(keyspace, key);
    const time = positionArg(args, 2);
    if (time < 0) throw new RedisError('ERR invalid expire time, must be >= 0');
    const lastMs = time * unitMs + (isRelative ? keyspace.nowMs : 0);
    if (lastMs > FIELD_LAST_MS_MAX) throw invalidExpireTime(command);
    const condition = conditionOf(arg(args, 3));
    const fields = fieldsArg(args, condition === 0 ? 3 : 4, BAD_EXPIRE_COUNT);
    const isPast = lastMs <= keyspace.nowMs;
    if (isPast) hash.rows?.prefetchDeletes(fields);
    hash.prefetchChanges(() => fields);
    const replies = fields.map((field) => {
      if (!hash.has(field)) return NO_FIELD;
      if (!isAllowed(condition, lastMs, lastMsOf(hash.expiryOf(field)))) return NOT_ALLOWED;
      if (isPast) hash.delete([field]);
      else hash.setExpiry(field, goneAfter(lastMs));
      return isPast ? DELETED : CHANGED;
    });
    if (isRelative && replies.includes(CHANGED)) keyspace.onRelativeExpiry(goneAfter(lastMs));
    if (replies.some((reply) => reply >= CHANGED)) saveTable(keyspace, key, hash, isPast ? 'hdel' : 'hexpire');
    return replies;
  });
}

function getter(command: string, unitMs: number, isRelative: boolean): KeyCommand {
  return keyCommand(command, -5, READ_FAST, ONE_KEY, (keyspace, args): Reply => {
    const hash = hashToRead(keyspace, arg(args, 1));
    const fields = fieldsArg(args, 2);
    hash.rows?.prefetch(() => fields);
    hash.prefetchExpiries(() => fields);
    return fields.map((field) => {
      if (!hash.has(field)) return NO_FIELD;
      const lastMs = lastMsOf(hash.expiryOf(field));
      if (lastMs === NO_EXPIRY) return NO_TTL;
      return Math.ceil((lastMs - (isRelative ? keyspace.nowMs : 0)) / unitMs);
    });
  });
}

function hpersist(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const hash = hashToChange(keyspace, arg(args, 1));
  const fields = fieldsArg(args, 2);
  hash.prefetchChanges(() => fields);
  const replies = fields.map((field) => {
    if (!hash.has(field)) return NO_FIELD;
    if (hash.expiryOf(field) === NO_EXPIRY) return NO_TTL;
    hash.setExpiry(field, NO_EXPIRY);
    return CHANGED;
  });
  if (replies.includes(CHANGED)) saveTable(keyspace, arg(args, 1), hash, 'hpersist');
  return replies;
}

export const FIELD_EXPIRY_COMMANDS: readonly KeyCommand[] = [
  setter('hexpire', 1000, true),
  setter('hpexpire', 1, true),
  setter('hexpireat', 1000, false),
  setter('hpexpireat', 1, false),
  getter('httl', 1000, true),
  getter('hpttl', 1, true),
  getter('hexpiretime', 1000, false),
  getter('hpexpiretime', 1, false),
  keyCommand('hpersist', -5, WRITE_FAST, ONE_KEY, hpersist),
];
