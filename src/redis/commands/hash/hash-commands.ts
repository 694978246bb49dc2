/** The commands on hashes. */
import { NO_EXPIRY } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { wrongArity } from '../../protocol/error-text.js';
import { OK, RedisError, type Reply, ReplyMap } from '../../protocol/reply.js';
import type { MemberTable } from '../../types/table/member-table.js';
import { GROW_FAST, keyCommand, ONE_KEY, READ, READ_FAST, WRITE_FAST } from '../command-specs.js';
import { floatSumOf, NOT_A_FLOAT, sumOf } from '../counters.js';
import { arg, integerArg, integerBytes, parseInteger } from '../data-arguments.js';
import { parseLongDouble, ZERO } from '../long-double.js';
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
  if (hash.hasExpiries)
    for (let i = 2; i < args.length; i += 2) hash.setExpiry(arg(args, i), NO_EXPIRY);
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
      : randomMembers(keyspace, hash.size, count, (slots) =>
          hash.entriesOf(() => hash.namesAt(() => slots)),
        );
  return keyspace.protocol === 3 ? entries : entries.flat();
}

export const HASH_COMMANDS: readonly KeyCommand[] = [
  keyCommand('hash', 'hset', -4, GROW_FAST, ONE_KEY, '2.0.0', 'Set fields of a hash', hset),
  keyCommand('hash', 'hmset', -4, GROW_FAST, ONE_KEY, '2.0.0', 'Set fields of a hash', hmset),
  keyCommand('hash', 'hsetnx', 4, GROW_FAST, ONE_KEY, '2.0.0', 'Set a field if it is new', hsetnx),
  keyCommand(
    'hash',
    'hincrby',
    4,
    GROW_FAST,
    ONE_KEY,
    '2.0.0',
    'Add an integer to a field',
    hincrby,
  ),
  keyCommand(
    'hash',
    'hincrbyfloat',
    4,
    GROW_FAST,
    ONE_KEY,
    '2.6.0',
    'Add a float to a field',
    hincrbyfloat,
  ),
  keyCommand('hash', 'hdel', -3, WRITE_FAST, ONE_KEY, '2.0.0', 'Delete fields', (keyspace, args) =>
    deleteMembers(keyspace, args, hashToChange(keyspace, arg(args, 1))),
  ),
  keyCommand(
    'hash',
    'hget',
    3,
    READ_FAST,
    ONE_KEY,
    '2.0.0',
    'Get the value of a field',
    (keyspace, args) => hashOf(keyspace, args).get(arg(args, 2)) ?? null,
  ),
  keyCommand('hash', 'hmget', -3, READ_FAST, ONE_KEY, '2.0.0', 'Get the values of fields', hmget),
  keyCommand(
    'hash',
    'hexists',
    3,
    READ_FAST,
    ONE_KEY,
    '2.0.0',
    'Tell whether a field exists',
    (keyspace, args) => Number(hashOf(keyspace, args).has(arg(args, 2))),
  ),
  keyCommand(
    'hash',
    'hstrlen',
    3,
    READ_FAST,
    ONE_KEY,
    '3.2.0',
    'Get the length of the value of a field',
    (keyspace, args) => hashOf(keyspace, args).valueLength(arg(args, 2)) ?? 0,
  ),
  keyCommand(
    'hash',
    'hlen',
    2,
    READ_FAST,
    ONE_KEY,
    '2.0.0',
    'Count the fields of a hash',
    (keyspace, args) => hashOf(keyspace, args).size,
  ),
  keyCommand('hash', 'hkeys', 2, READ, ONE_KEY, '2.0.0', 'Get all fields', (keyspace, args) =>
    allNames(hashOf(keyspace, args)),
  ),
  keyCommand('hash', 'hvals', 2, READ, ONE_KEY, '2.0.0', 'Get all values', (keyspace, args) =>
    allValues(hashOf(keyspace, args)),
  ),
  keyCommand(
    'hash',
    'hgetall',
    2,
    READ,
    ONE_KEY,
    '2.0.0',
    'Get all fields and values',
    (keyspace, args) => new ReplyMap(allEntries(hashOf(keyspace, args))),
  ),
  keyCommand('hash', 'hrandfield', -2, READ, ONE_KEY, '6.2.0', 'Get random fields', hrandfield),
  keyCommand('hash', 'hscan', -3, READ, ONE_KEY, '2.8.0', 'Iterate over a hash', (keyspace, args) =>
    scanTable(keyspace, args, () => hashOf(keyspace, args)),
  ),
  ...FIELD_EXPIRY_COMMANDS,
];
