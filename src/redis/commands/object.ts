/** OBJECT and MEMORY, which report metadata about a key. */

import { helpSubcommand, integer, type Subcommands, subcommand, word } from '../arguments/arguments.js';
import { parseInteger } from '../arguments/data-arguments.js';
import { COUNT_NONE, COUNT_VALUES } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { Collection } from '../keyspace/collection.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { KeyAccess } from '../keyspace/settings.js';
import type { StringValue } from '../keyspace/string-value.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, VerbatimText } from '../protocol/reply.js';
import { rowKeyOf } from '../rows/row-keys.js';
import { KEY_OVERHEAD_BYTES, kindOf } from '../types/kinds.js';
import { AFTER_SUBCOMMAND, keyCommand, READ } from './command-specs.js';
import { type MemoryMetrics, memoryStats } from './memory-stats.js';

type Value = StringValue | Collection;
type Handler = (keyspace: Keyspace, args: readonly Buffer[]) => Reply;

/** Strings up to this length are `embstr` in Redis. */
const EMBSTR_BYTES_MAX = 44;

const NO_LFU = new RedisError(
  'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between ' +
    'policies at runtime LRU and LFU data will take some time to adjust.',
);

/** Returns the name of the encoding that Redis would use for the value. */
function encodingOf(value: Value): string {
  return value instanceof Collection ? kindOf(value.type).encoding(value) : stringEncoding(value);
}

function bytesOf(value: Value): number {
  return value instanceof Collection ? Math.round(kindOf(value.type).bytes(value)) : value.storedBytes;
}

function stringEncoding(string: StringValue): string {
  if (string.length <= 20 && parseInteger(string.read(0, Infinity)) !== undefined) return 'int';
  return string.length <= EMBSTR_BYTES_MAX ? 'embstr' : 'raw';
}

/** Returns the value of a key of any type. */
function valueOf(keyspace: Keyspace, key: Buffer): Value | undefined {
  const type = keyspace.facts(key)?.type ?? 'string';
  return type === 'string' ? keyspace.openString(key) : keyspace.open(key, type);
}

/** Like `valueOf`, but reads all bytes of a string. */
export function wholeValueOf(keyspace: Keyspace, key: Buffer): Uint8Array | Collection | undefined {
  const value = valueOf(keyspace, key);
  return value instanceof Collection ? value : value?.read(0, Infinity);
}

/** Builds a subcommand that describes an existing key, and replies with nil for a missing one. */
function ofKey(tell: (value: Value, key: Buffer, keyspace: Keyspace) => Reply): Handler {
  return (keyspace, args) => {
    const key = args[2] as Buffer;
    const found = valueOf(keyspace, key);
    return found === undefined ? null : tell(found, key, keyspace);
  };
}

function ofAccess(tell: (access: KeyAccess) => Reply): Handler {
  return ofKey((_value, key, { settings, db }) => tell(settings.accessOf(rowKeyOf(db, key))));
}

const OBJECT: Subcommands<Handler> = {
  ENCODING: [3, ofKey(encodingOf)],
  REFCOUNT: [3, ofKey(() => 1)],
  IDLETIME: [3, ofAccess(({ idleSeconds }) => idleSeconds)],
  FREQ: [3, ofAccess(({ frequency }) => frequency ?? NO_LFU)],
  HELP: helpSubcommand('OBJECT', [
    'ENCODING <key> -- Return how Redis would hold the value.',
    'FREQ <key> -- Return the access counter of the key. It needs maxmemory and an LFU policy.',
    'IDLETIME <key> -- Return the seconds since the last use of the key, or 0 without maxmemory.',
    'REFCOUNT <key> -- Return 1.',
  ]),
};

function usage(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length !== 3) {
    if (args.length !== 5 || word(args[3]) !== 'SAMPLES') return SYNTAX_ERROR;
    if (integer(args[4]) < 0) return SYNTAX_ERROR;
  }
  const size = ofKey((value, key) => bytesOf(value) + key.length + KEY_OVERHEAD_BYTES);
  return size(keyspace, args);
}

const MEMORY: Subcommands<Handler> = {
  USAGE: [-3, usage],
  DOCTOR: [2, () => new VerbatimText('Keys live on disk: memory is bounded by the options of the database.')],
  'MALLOC-STATS': [2, () => new VerbatimText('Stats not supported for the current allocator')],
  PURGE: [2, () => OK],
  HELP: helpSubcommand('MEMORY', [
    'DOCTOR -- Return memory problems reports.',
    'PURGE -- Accepted.',
    'STATS -- Return the memory of the process, and the count of keys.',
    'USAGE <key> [SAMPLES <count>] -- Return the bytes that key and value take, about.',
  ]),
};

export function objectCommands(figures: () => MemoryMetrics): KeyCommand[] {
  const memory: Subcommands<Handler> = {
    ...MEMORY,
    STATS: [2, (keyspace) => memoryStats(keyspace, figures())],
  };
  return [
    { ...container('object', OBJECT), counting: COUNT_VALUES },
    { ...container('memory', memory), counting: COUNT_NONE },
  ];
}

function container(name: string, subcommands: Subcommands<Handler>): KeyCommand {
  const run: Handler = (keyspace, args) => subcommand(name, subcommands, args)(keyspace, args);
  return { ...keyCommand(name, -2, READ, AFTER_SUBCOMMAND, run), subcommands };
}
