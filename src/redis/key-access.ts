/**
 * Describes what commands do with their keys, for COMMAND INFO and COMMAND GETKEYSANDFLAGS. The flags are those of
 * Redis key specs: RO reads, RW reads and writes, OW overwrites, and RM removes. `access` means that the command
 * reveals the value; `update`, `insert` and `delete` mean that it changes the key.
 */

import { isWord } from './arguments/data-arguments.js';
import type { CommandSpec } from './command.js';

/** The keys of one command that are treated alike. */
export interface KeySpec {
  readonly flags: readonly string[];
  readonly first: number;
  /** -1: the last argument. */
  readonly last: number;
  readonly step: number;
}

const NAMES_BY_FLAGS: Readonly<Record<string, string>> = {
  RO: 'strlen exists touch type watch llen hexists hlen hstrlen scard sismember zcard xlen object memory',
  not_key: 'spublish ssubscribe sunsubscribe',
  'RO access':
    'get mget getrange substr lcs ttl pttl expiretime pexpiretime getbit bitcount bitpos bitfield_ro xreadgroup',
  'OW update': 'mset setex psetex restore zunionstore zinterstore zdiffstore',
  'OW insert': 'msetnx setnx',
  'RW access delete': 'getdel lpop rpop lmpop blpop brpop blmpop spop zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop',
  'RW insert': 'append lpush rpush lpushx rpushx linsert hsetnx sadd pfadd',
  'RW update':
    'setrange expire pexpire expireat pexpireat persist lset hset hmset zadd geoadd xadd xack xclaim xsetid xgroup ' +
    'hexpire hpexpire hexpireat hpexpireat hpersist',
  'RW access update': 'eval evalsha fcall getset getex incr decr incrby decrby incrbyfloat setbit move',
  'RW access update variable_flags': 'set bitfield sort georadius georadiusbymember',
  'RW delete': 'lrem ltrim hdel srem zrem zremrangebyrank zremrangebyscore zremrangebylex xdel xtrim xautoclaim',
  'RM delete': 'del unlink',
};

const FLAGS_BY_NAME: ReadonlyMap<string, string> = new Map(
  Object.entries(NAMES_BY_FLAGS).flatMap(([flags, names]) => names.split(' ').map((name) => [name, flags] as const)),
);

const WITH_STORE_OPTION = ['sort', 'georadius', 'georadiusbymember'];

const MOVES_ELEMENT = [
  ['RW access delete', 1, 1],
  ['RW insert', 2, 2],
] as const;
const STORES_RANGE = [
  ['OW update', 1, 1],
  ['RO access', 2, 2],
] as const;
const STORES_COMBINATION = [
  ['OW update', 1, 1],
  ['RO access', 2, -1],
] as const;

/** Commands whose keys are not all treated alike: flags, first and last argument of each kind. */
const SEVERAL: Readonly<Record<string, readonly (readonly [string, number, number])[]>> = {
  lmove: MOVES_ELEMENT,
  blmove: MOVES_ELEMENT,
  rpoplpush: MOVES_ELEMENT,
  brpoplpush: MOVES_ELEMENT,
  rename: [
    ['RW access delete', 1, 1],
    ['OW update', 2, 2],
  ],
  renamenx: [
    ['RW access delete', 1, 1],
    ['OW insert', 2, 2],
  ],
  copy: [
    ['RO access', 1, 1],
    ['OW update', 2, 2],
  ],
  zrangestore: STORES_RANGE,
  geosearchstore: STORES_RANGE,
  pfmerge: [
    ['RW access insert', 1, 1],
    ['RO access', 2, -1],
  ],
  smove: MOVES_ELEMENT,
  sinterstore: STORES_COMBINATION,
  sunionstore: STORES_COMBINATION,
  sdiffstore: STORES_COMBINATION,
  bitop: [
    ['OW update', 2, 2],
    ['RO access', 3, -1],
  ],
};

/** Returns the key specs of a command, which are empty if it has no keys. */
export function keySpecsOf(command: CommandSpec): KeySpec[] {
  const { name, keys } = command;
  const [first, last, step] = keys;
  if (first === 0) return [];
  const several = Object.hasOwn(SEVERAL, name) ? SEVERAL[name] : undefined;
  if (several !== undefined) {
    return several.map(([words, from, to]) => keySpec(words, from, to, 1));
  }
  return [keySpec(flagsOfCommand(command), first, last, step)];
}

function flagsOfCommand({ name, flags }: CommandSpec): string {
  return FLAGS_BY_NAME.get(name) ?? (flags.includes('write') ? 'RW access update' : 'RO access');
}

function keySpec(flags: string, first: number, last: number, step: number): KeySpec {
  return { flags: flags.split(' '), first, last, step };
}

/** The keys of a call, in order, each with what the call does with it. */
export function keysWithFlags(
  command: CommandSpec,
  args: readonly Buffer[],
): (readonly [key: Buffer, flags: readonly string[]])[] {
  const fixed = keySpecsOf(command).flatMap(({ flags, first, last, step }) => {
    const own = flags.includes('variable_flags') ? flagsOfCall(command.name, args) : flags;
    const end = last < 0 ? args.length + last : last;
    const found: [Buffer, readonly string[]][] = [];
    for (let i = first; i <= end && i < args.length; i += step) found.push([args[i] as Buffer, own]);
    return found;
  });
  const movable = command.findKeys?.(args).slice(fixed.length) ?? [];
  const flags = flagsOfMovableKeys(command, fixed.length > 0);
  return [...fixed, ...movable.map((key) => [key, flags] as const)];
}

/** Returns the flags of the keys that have no fixed position. */
export function flagsOfMovableKeys(command: CommandSpec, hasFixedKey: boolean): readonly string[] {
  // Keys that follow a fixed key are sources, as in ZUNIONSTORE, or the destination of a STORE option.
  const behind = WITH_STORE_OPTION.includes(command.name) ? 'OW update' : 'RO access';
  return (hasFixedKey ? behind : flagsOfCommand(command)).split(' ');
}

/**
 * Returns the flags that depend on the arguments: SET reveals the old value only with GET, and BITFIELD may be
 * read-only.
 */
function flagsOfCall(name: string, args: readonly Buffer[]): readonly string[] {
  const has = (word: string, from: number): boolean => args.slice(from).some((arg) => isWord(arg, word));
  if (WITH_STORE_OPTION.includes(name)) return ['RO', 'access'];
  if (name === 'set') return has('get', 3) ? ['RW', 'access', 'update'] : ['OW', 'update'];
  return has('set', 2) || has('incrby', 2) ? ['RW', 'access', 'update'] : ['RO', 'access'];
}
