/** The commands on hashes. */

import { arg, integerArg, integerBytes, parseInteger } from '../../arguments/data-arguments.js';
import { parseLongDouble, ZERO } from '../../arguments/long-double.js';
import { NO_EXPIRY } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NOT_A_FLOAT, wrongArity } from '../../protocol/error-text.js';
import { OK, RedisError, type Reply, ReplyMap } from '../../protocol/reply.js';
import type { MemberTable } from '../../types/table/member-table.js';
import { GROW_FAST, keyCommand, ONE_KEY, READ, READ_FAST, WRITE_FAST } from '../command-specs.js';
import { floatSumOf, sumOf } from '../counters.js';
import { randomCountArg, randomMembers, randomNames } from '../table/random-members.js';
import { allEntries, allNames, allValues } from '../table/reply-size.js';
import { deleteMembers, saveTable } from '../table/table-changes.js';
import { scanTable } from '../table/table-scan.js';
import { FIELD_EXPIRY_COMMANDS } from './field-expiry.js';
import { hashToChange, hashToRead } from './open-hash.js';

function hashOf(keyspace: Keyspace, args: readonly Buffer[]): MemberTable {
  return hashToRead(keyspace, arg(args, 1));
}

function hset(keyspace: Keyspace, args: readonly Buffer[]): number {
  if (args.length % 2 === 1) throw wrongArity(String(args[0]).toLowerCase());
  const hash = hashToChange(keyspace, arg(args, 1));
  const before = hash.size;
  hash.prefetchChanges(() => args.filter((_, i) => i >= 2 && i % 2 === 0));
  for (let i = 2; i < args.length; i += 2) hash.set(arg(args, i), arg(args, i + 1));
  if (hash.hasExpiries) for (let i = 2; i < args.length; i += 2) hash.setExpiry(arg(args, i), NO_EXPIRY);
  saveTable(keyspace, arg(args, 1), hash, 'hset');
  return hash.size - before;
}

function hmset(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  hset(keyspace, args);
  return OK;
}

function hsetnx(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const hash = hashToChange(keyspace, arg(args, 1));
  if (!hash.add(arg(args, 2), arg(args, 3))) return 0;
  saveTable(keyspace, arg(args, 1), hash, 'hset');
  return 1;
}

function hincrby(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const increment = integerArg(args, 3);
  const hash = hashToChange(keyspace, arg(args, 1));
  const old = hash.get(arg(args, 2));
  const before = old === undefined ? 0 : parseInteger(old);
  if (before === undefined) throw new RedisError('ERR hash value is not an integer');
  const after = sumOf(before, increment);
  hash.set(arg(args, 2), integerBytes(after));
  saveTable(keyspace, arg(args, 1), hash, 'hincrby');
  return after;
}

function hincrbyfloat(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const increment = parseLongDouble(arg(args, 3));
  if (increment === undefined) throw NOT_A_FLOAT;
  if (increment.infinite !== 0) throw new RedisError('ERR value is NaN or Infinity');
  const hash = hashToChange(keyspace, arg(args, 1));
  const old = hash.get(arg(args, 2));
  const before = old === undefined ? ZERO : parseLongDouble(old);
  if (before === undefined) throw new RedisError('ERR hash value is not a float');
  const after = floatSumOf(before, increment);
  hash.set(arg(args, 2), after);
  saveTable(keyspace, arg(args, 1), hash, 'hincrbyfloat');
  return after;
}

function hmget(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return valuesOfFields(hashOf(keyspace, args), args.slice(2));
}

export function valuesOfFields(hash: MemberTable, fields: readonly Buffer[]): Reply[] {
  hash.rows?.prefetchValues(() => fields);
  if (hash.expiredCount > 0) hash.prefetchExpiries(() => fields);
  return fields.map((field) => hash.get(field) ?? null);
}

function hrandfield(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const count = args.length === 2 ? undefined : randomCountArg(args, 'withvalues');
  const hash = hashOf(keyspace, args);
  if (count === undefined || args.length === 3) return randomNames(keyspace, hash, count);
  const entries =
    hash.size === 0 || count >= hash.size
      ? allEntries(hash)
      : randomMembers(keyspace, hash.size, count, (slots) => hash.entriesOf(() => hash.namesAt(() => slots)));
  return keyspace.protocol === 3 ? entries : entries.flat();
}

export const HASH_COMMANDS: readonly KeyCommand[] = [
  keyCommand('hset', -4, GROW_FAST, ONE_KEY, hset),
  keyCommand('hmset', -4, GROW_FAST, ONE_KEY, hmset),
  keyCommand('hsetnx', 4, GROW_FAST, ONE_KEY, hsetnx),
  keyCommand('hincrby', 4, GROW_FAST, ONE_KEY, hincrby),
  keyCommand('hincrbyfloat', 4, GROW_FAST, ONE_KEY, hincrbyfloat),
  keyCommand('hdel', -3, WRITE_FAST, ONE_KEY, (keyspace, args) =>
    deleteMembers(keyspace, args, hashToChange(keyspace, arg(args, 1))),
  ),
  keyCommand('hget', 3, READ_FAST, ONE_KEY, (keyspace, args) => hashOf(keyspace, args).get(arg(args, 2)) ?? null),
  keyCommand('hmget', -3, READ_FAST, ONE_KEY, hmget),
  keyCommand('hexists', 3, READ_FAST, ONE_KEY, (keyspace, args) => Number(hashOf(keyspace, args).has(arg(args, 2)))),
  keyCommand(
    'hstrlen',
    3,
    READ_FAST,
    ONE_KEY,
    (keyspace, args) => hashOf(keyspace, args).valueLength(arg(args, 2)) ?? 0,
  ),
  keyCommand('hlen', 2, READ_FAST, ONE_KEY, (keyspace, args) => hashOf(keyspace, args).size),
  keyCommand('hkeys', 2, READ, ONE_KEY, (keyspace, args) => allNames(hashOf(keyspace, args))),
  keyCommand('hvals', 2, READ, ONE_KEY, (keyspace, args) => allValues(hashOf(keyspace, args))),
  keyCommand('hgetall', 2, READ, ONE_KEY, (keyspace, args) => new ReplyMap(allEntries(hashOf(keyspace, args)))),
  keyCommand('hrandfield', -2, READ, ONE_KEY, hrandfield),
  keyCommand('hscan', -3, READ, ONE_KEY, (keyspace, args) => scanTable(keyspace, args, () => hashOf(keyspace, args))),
  ...FIELD_EXPIRY_COMMANDS,
];
