/** Commands on keys of any type: delete, test for existence, rename, move and copy. */

import { arg, isWord } from '../arguments/data-arguments.js';
import { databaseArg } from '../arguments/database-argument.js';
import { NO_EXPIRY, type StoredValue } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { ChunkedString } from '../keyspace/chunked-string.js';
import { EVENT_GENERIC, EVENT_KEY_MISS } from '../keyspace/events.js';
import type { KeyFacts, Keyspace } from '../keyspace/keyspace.js';
import type { StringValue } from '../keyspace/string-value.js';
import { NO_SUCH_KEY, SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, SimpleString } from '../protocol/reply.js';
import { kindOf } from '../types/kinds.js';
import { ALL_ARGUMENTS, GROW, keyCommand, ONE_KEY, READ_FAST, TWO_KEYS, WRITE, WRITE_FAST } from './command-specs.js';

const SAME_OBJECTS = new RedisError('ERR source and destination objects are the same');

function del(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let deleted = 0;
  for (let i = 1; i < args.length; i++) {
    if (!keyspace.delete(arg(args, i))) continue;
    keyspace.notify(EVENT_GENERIC, 'del', arg(args, i));
    deleted++;
  }
  return deleted;
}

/** A key named twice counts twice. */
function exists(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let found = 0;
  for (let i = 1; i < args.length; i++) {
    if (keyspace.has(arg(args, i))) found++;
    else keyspace.notify(EVENT_KEY_MISS, 'keymiss', arg(args, i));
  }
  return found;
}

function type(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return new SimpleString(keyspace.readFacts(arg(args, 1))?.type ?? 'none');
}

/** Renames a key. Returns false if the destination exists and may not be replaced, or is the same key. */
function renameKey(keyspace: Keyspace, args: readonly Buffer[], mayReplace: boolean): boolean {
  const from = arg(args, 1);
  const to = arg(args, 2);
  if (!keyspace.has(from)) throw NO_SUCH_KEY;
  if (from.equals(to)) return mayReplace;
  if (!mayReplace && keyspace.has(to)) return false;
  keyspace.delete(to);
  keyspace.attach(to, keyspace.detach(from) as StoredValue);
  keyspace.notify(EVENT_GENERIC, 'rename_from', from);
  keyspace.notify(EVENT_GENERIC, 'rename_to', to);
  return true;
}

function rename(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  renameKey(keyspace, args, true);
  return OK;
}

function move(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const db = databaseArg(args, 2);
  if (db === keyspace.db) throw SAME_OBJECTS;
  if (!keyspace.has(key) || keyspace.inDatabase(db, () => keyspace.has(key))) return 0;
  const value = keyspace.detach(key) as StoredValue;
  keyspace.inDatabase(db, () => keyspace.attach(key, value));
  keyspace.notify(EVENT_GENERIC, 'move_from', key);
  keyspace.inDatabase(db, () => keyspace.notify(EVENT_GENERIC, 'move_to', key));
  return 1;
}

function copy(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let mayReplace = false;
  let { db } = keyspace;
  for (let i = 3; i < args.length; i++) {
    if (isWord(arg(args, i), 'replace')) mayReplace = true;
    else if (isWord(arg(args, i), 'db') && i + 1 < args.length) db = databaseArg(args, ++i);
    else throw SYNTAX_ERROR;
  }
  const from = arg(args, 1);
  const to = arg(args, 2);
  if (db === keyspace.db && from.equals(to)) throw SAME_OBJECTS;
  const facts = keyspace.facts(from);
  if (facts === undefined) return 0;
  const writeCopy = copierOf(keyspace, from, facts);
  return keyspace.inDatabase(db, () => {
    if (!mayReplace && keyspace.has(to)) return 0;
    writeCopy(to);
    keyspace.notify(EVENT_GENERIC, 'copy_to', to);
    return 1;
  });
}

/** Opens a key that exists. The function that it returns may be called in another database. */
function copierOf(keyspace: Keyspace, from: Buffer, { type, expiresAt }: KeyFacts): (to: Buffer) => void {
  if (type === 'string') {
    const string = keyspace.openString(from) as StringValue;
    if (!(string instanceof ChunkedString)) return (to) => keyspace.set(to, string.read(0, Infinity), expiresAt);
    return (to) => {
      const draft = keyspace.createString(to, string.length);
      for (const { at, bytes } of string.pieces(0, Infinity)) draft.write(at, bytes);
      draft.save();
      if (expiresAt !== NO_EXPIRY) keyspace.expire(to, expiresAt);
    };
  }
  const source = keyspace.openOrCreate(from, type);
  return (to) => {
    // As in Redis, a copy is a new key, also when it replaces one.
    keyspace.delete(to);
    kindOf(type).copy(source, keyspace.openOrCreate(to, type));
    if (expiresAt !== NO_EXPIRY) keyspace.expire(to, expiresAt);
  };
}

export const KEY_COMMANDS: readonly KeyCommand[] = [
  keyCommand('del', -2, WRITE, ALL_ARGUMENTS, del),
  keyCommand('unlink', -2, WRITE_FAST, ALL_ARGUMENTS, del),
  keyCommand('exists', -2, READ_FAST, ALL_ARGUMENTS, exists),
  keyCommand('touch', -2, READ_FAST, ALL_ARGUMENTS, exists),
  keyCommand('type', 2, READ_FAST, ONE_KEY, type),
  keyCommand('rename', 3, WRITE, TWO_KEYS, rename),
  keyCommand('renamenx', 3, WRITE_FAST, TWO_KEYS, (keyspace, args) => (renameKey(keyspace, args, false) ? 1 : 0)),
  keyCommand('move', 3, WRITE_FAST, ONE_KEY, move),
  keyCommand('copy', -3, GROW, TWO_KEYS, copy),
];
