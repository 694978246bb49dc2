/** The commands of HyperLogLogs. Unlike in Redis, PFCOUNT does not store its result: a read never needs a commit. */
import { NO_EXPIRY, type StoredValue } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import { EVENT_STRING } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { shown } from '../../protocol/error-text.js';
import { OK, RedisError, type Reply, SimpleString } from '../../protocol/reply.js';
import { ALL_ARGUMENTS, GROW, GROW_FAST, keyCommand, ONE_KEY, READ } from '../command-specs.js';
import { arg, isWord, narrow } from '../data-arguments.js';
import { type Observation, observe } from './element-hash.js';
import { estimate } from './estimate.js';
import {
  cachedCount,
  checkHeader,
  decodeUnion,
  denseRank,
  encodeCompact,
  encodeDense,
  isDense,
  raise,
  raiseDense,
} from './format.js';

function read(keyspace: Keyspace, key: Buffer): StoredValue | undefined {
  const stored = keyspace.get(key);
  if (stored !== undefined) checkHeader(stored.bytes);
  return stored;
}

/** The values of the keys that exist, one at a time. */
function* readEach(
  keyspace: Keyspace,
  keys: readonly Buffer[],
  onDense?: () => void,
): Generator<Uint8Array> {
  for (const key of keys) {
    const value = read(keyspace, key)?.bytes;
    if (value === undefined) continue;
    if (isDense(value)) onDense?.();
    yield value;
  }
}

function save(keyspace: Keyspace, key: Buffer, value: Uint8Array, expiresAt = NO_EXPIRY): void {
  keyspace.set(key, value, expiresAt);
  keyspace.notify(EVENT_STRING, 'pfadd', key);
}

function pfadd(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const old = read(keyspace, arg(args, 1));
  const value = added(old?.bytes, args.slice(2).map(observe));
  if (value === undefined) return 0;
  save(keyspace, arg(args, 1), value, old?.expiresAt);
  return 1;
}

/** The new value; undefined when nothing changes. */
function added(old: Uint8Array | undefined, seen: readonly Observation[]): Uint8Array | undefined {
  if (old !== undefined && isDense(old)) {
    if (seen.every(({ index, rank }) => rank <= denseRank(old, index))) return undefined;
    const value = Buffer.from(old);
    for (const { index, rank } of seen) raiseDense(value, index, rank);
    return value;
  }
  const registers = decodeUnion(old === undefined ? [] : [old]);
  let isChanged = old === undefined;
  for (const { index, rank } of seen) if (raise(registers, index, rank)) isChanged = true;
  return isChanged ? encodeCompact(registers) : undefined;
}

function pfcount(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 2) return estimate(decodeUnion(readEach(keyspace, args.slice(1))));
  const value = read(keyspace, arg(args, 1))?.bytes;
  if (value === undefined) return 0;
  const cached = cachedCount(value);
  return cached === undefined ? estimate(decodeUnion([value])) : narrow(cached);
}

function pfmerge(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  let encode = encodeCompact;
  const registers = decodeUnion(readEach(keyspace, args.slice(1), () => (encode = encodeDense)));
  save(keyspace, key, encode(registers), keyspace.facts(key)?.expiresAt);
  return OK;
}

function pfdebug(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const action = arg(args, 1);
  const stored = read(keyspace, arg(args, 2));
  if (stored === undefined) throw new RedisError('ERR The specified key does not exist');
  const wasDense = isDense(stored.bytes);
  if (isWord(action, 'encoding')) return new SimpleString(wasDense ? 'dense' : 'sparse');
  if (!isWord(action, 'getreg') && !isWord(action, 'todense')) {
    throw new RedisError(`ERR Unknown PFDEBUG subcommand '${shown(action, 128)}'`);
  }
  const registers = decodeUnion([stored.bytes]);
  if (!wasDense) keyspace.set(arg(args, 2), encodeDense(registers), stored.expiresAt);
  return isWord(action, 'getreg') ? [...registers] : Number(!wasDense);
}

const command = keyCommand.bind(undefined, 'hyperloglog');

export const HYPERLOGLOG_COMMANDS: readonly KeyCommand[] = [
  command('pfadd', -2, GROW_FAST, ONE_KEY, '2.8.9', 'Adds elements to a HyperLogLog.', pfadd),
  command('pfcount', -2, READ, ALL_ARGUMENTS, '2.8.9', 'Estimates the size of a union.', pfcount),
  command('pfmerge', -2, GROW, ALL_ARGUMENTS, '2.8.9', 'Merges HyperLogLogs.', pfmerge),
  command('pfdebug', 3, [...GROW, 'admin'], [2, 2, 1], '2.8.9', 'Inspects a HyperLogLog.', pfdebug),
];
