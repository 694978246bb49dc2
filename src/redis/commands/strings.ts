/** Commands on the bytes of values: whole, several at once, and parts of them. */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { arg, checkStringLength, positionArg } from '../arguments/data-arguments.js';
import { NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { EVENT_GENERIC, EVENT_STRING } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { StringValue } from '../keyspace/string-value.js';
import { wrongArity } from '../protocol/error-text.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import {
  ALL_ARGUMENTS,
  EVERY_OTHER,
  GROW,
  GROW_FAST,
  keyCommand,
  ONE_KEY,
  READ,
  READ_FAST,
  WRITE_FAST,
} from './command-specs.js';
import { setString } from './set.js';

function get(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return keyspace.borrow(arg(args, 1)) ?? null;
}

/** Returns the value of each key from index `first` on, or nil unless it is a string. */
export function stringsOf(keyspace: Keyspace, keys: readonly Buffer[], first: number): Reply[] {
  const values: Reply[] = [];
  for (let i = first; i < keys.length; i++) {
    const value = keyspace.getIfString(arg(keys, i));
    keyspace.onRow(value?.length ?? 0);
    values.push(value ?? null);
  }
  return values;
}

function mget(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return stringsOf(keyspace, args, 1);
}

function setPairs(keyspace: Keyspace, args: readonly Buffer[]): void {
  for (let i = 1; i < args.length; i += 2) setString(keyspace, arg(args, i), arg(args, i + 1));
}

function mset(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length % 2 === 0) throw wrongArity('mset');
  setPairs(keyspace, args);
  return OK;
}

function msetnx(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length % 2 === 0) throw wrongArity('msetnx');
  for (let i = 1; i < args.length; i += 2) if (keyspace.has(arg(args, i))) return 0;
  setPairs(keyspace, args);
  return 1;
}

function getdel(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const value = keyspace.get(arg(args, 1));
  if (value === undefined) return null;
  keyspace.delete(arg(args, 1));
  keyspace.notify(EVENT_GENERIC, 'del', arg(args, 1));
  return value.bytes;
}

function append(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const added = arg(args, 2);
  const old = keyspace.openString(key);
  const start = old?.length ?? 0;
  // Like SET, the first APPEND writes a plain row of any length.
  if (old === undefined) keyspace.set(key, added, NO_EXPIRY);
  else overwrite(keyspace, key, old, start, added);
  keyspace.notify(EVENT_STRING, 'append', key);
  return start + added.length;
}

/** Writes `part` at `offset`, and returns the new length of the string. */
function overwrite(
  keyspace: Keyspace,
  key: Buffer,
  old: StringValue | undefined,
  offset: number,
  part: Buffer,
): number {
  checkStringLength(offset + part.length);
  const draft = keyspace.changeString(key, old, offset + part.length);
  const { length } = draft;
  draft.write(offset, part);
  draft.save();
  return length;
}

function strlen(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return keyspace.openString(arg(args, 1))?.length ?? 0;
}

function getrange(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let start = positionArg(args, 2);
  let end = positionArg(args, 3);
  const string = keyspace.openString(arg(args, 1));
  if (string === undefined || (start < 0 && end < 0 && start > end)) return EMPTY_BYTES;
  const { length } = string;
  if (start < 0) start = Math.max(0, length + start);
  if (end < 0) end = Math.max(0, length + end);
  end = Math.min(end, length - 1);
  return start > end ? EMPTY_BYTES : string.read(start, end + 1);
}

function setrange(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const offset = positionArg(args, 2);
  const part = arg(args, 3);
  if (offset < 0) throw new RedisError('ERR offset is out of range');
  const old = keyspace.openString(key);
  if (part.length === 0) return old?.length ?? 0;
  const length = overwrite(keyspace, key, old, offset, part);
  keyspace.notify(EVENT_STRING, 'setrange', key);
  return length;
}

export const STRING_COMMANDS: readonly KeyCommand[] = [
  keyCommand('get', 2, READ_FAST, ONE_KEY, get),
  keyCommand('mget', -2, READ_FAST, ALL_ARGUMENTS, mget),
  keyCommand('mset', -3, GROW, EVERY_OTHER, mset),
  keyCommand('msetnx', -3, GROW, EVERY_OTHER, msetnx),
  keyCommand('getdel', 2, WRITE_FAST, ONE_KEY, getdel),
  keyCommand('append', 3, GROW_FAST, ONE_KEY, append),
  keyCommand('strlen', 2, READ_FAST, ONE_KEY, strlen),
  keyCommand('getrange', 4, READ, ONE_KEY, getrange),
  keyCommand('substr', 4, READ, ONE_KEY, getrange),
  keyCommand('setrange', 4, GROW, ONE_KEY, setrange),
];
