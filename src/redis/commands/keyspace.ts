/** Commands on all keys: KEYS, SCAN, RANDOMKEY, DBSIZE, FLUSHDB, FLUSHALL, SWAPDB. */

import { MIB } from '../../base/limits.js';
import { arg, isWord } from '../arguments/data-arguments.js';
import { int32Arg, isDatabase, NO_SUCH_DATABASE } from '../arguments/database-argument.js';
import { ALL_KEYS, type Backend, PassedKeys, type StoredValue } from '../backend.js';
import type { DataCommand } from '../command.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { MatchBudget, matchesGlob, SLOW_PATTERN } from '../protocol/glob-pattern.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import { DATABASES, databaseOf, keyOfRow } from '../rows/row-keys.js';
import { keyCommand, keyspaceCommand, NO_KEYS, READ, READ_FAST, WRITE, WRITE_FAST } from './command-specs.js';
import { cursorNumber, patternOf, scanOptionsOf } from './scan-arguments.js';

const FEW_KEYS = 128;
const SWAP_KEYS_MAX = 1_000_000;
const SWAP_BYTES_MAX = 256 * MIB;
const TOO_MUCH_TO_SWAP = new RedisError(
  'ERR too large for SWAPDB: it moves up to 1,000,000 keys, and 256 MiB of each database',
);

function keys({ view, db }: Keyspace, args: readonly Buffer[]): Reply {
  const pattern = patternOf(arg(args, 1));
  const found: Uint8Array[] = [];
  for (const row of view.keysAfter(db, undefined)) {
    const key = keyOfRow(row);
    if (pattern === undefined || matchesGlob(pattern, key)) found.push(key);
  }
  return found;
}

function keysSlowly(
  backend: Backend,
  db: number,
  args: readonly Buffer[],
  _random: () => number,
  client: { readonly isClosed: boolean },
): Promise<Reply> | undefined {
  const pattern = patternOf(arg(args, 1));
  const found: Uint8Array[] = [];
  const budget = new MatchBudget();
  let isTooSlow = false;
  const visit = (row: Uint8Array): boolean => {
    const key = keyOfRow(row);
    const isMatch = pattern === undefined || budget.tryMatch(pattern, key);
    if (isMatch === true) found.push(key);
    isTooSlow ||= isMatch === undefined;
    return !isTooSlow && !client.isClosed;
  };
  const visited = backend.visitKeys?.(db, visit, () => (found.length = 0), client);
  return visited?.then(() => (isTooSlow ? SLOW_PATTERN : found));
}

/**
 * The asynchronous RANDOMKEY. If there are only a few live keys, they may follow very many deleted ones, and finding
 * them takes long. With more live keys, the view finds one quickly.
 */
function randomSlowly(
  backend: Backend,
  db: number,
  _args: readonly Buffer[],
  random: () => number,
  client: object,
): Promise<Reply> | undefined {
  if (backend.drawKey !== undefined) return backend.drawKey(db, random, client).then(keyReply);
  return backend.visitKeys === undefined ? undefined : randomKey(backend, db, random);
}

async function randomKey(backend: Backend, db: number, random: () => number): Promise<Reply> {
  const size = await backend.update(ALL_KEYS, (view) => view.size(db));
  if (size > FEW_KEYS) {
    return keyReply(await backend.update(ALL_KEYS, (view) => view.randomKey(db, random)));
  }
  const keys: Uint8Array[] = [];
  const visit = (key: Uint8Array): boolean => keys.push(key) > 0;
  if (size > 0) await backend.visitKeys?.(db, visit, () => (keys.length = 0));
  return keyReply(keys[Math.floor(random() * keys.length)]);
}

function keyReply(row: Uint8Array | undefined): Reply {
  return row === undefined ? null : keyOfRow(row);
}

/**
 * SCAN examines COUNT keys. The cursor stands for the last of them, so a key that exists throughout the scan is
 * returned regardless of other inserts and deletes. A backend without cursors returns all keys at once.
 */
function scan(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const before = cursorNumber(arg(args, 1));
  const { pattern, count, type } = scanOptionsOf(args, 'keys');
  const { cursors } = keyspace.view;
  const place = cursors?.find(before);
  const after = place !== undefined && databaseOf(place) === keyspace.db ? place : undefined;
  const { rows, last } = scanStep(keyspace, after, count);
  let found = rows.map(keyOfRow);
  if (pattern !== undefined) found = found.filter((key) => matchesGlob(pattern, key));
  if (type !== undefined) {
    keyspace.prefetch(() => found);
    found = found.filter((key) => isWord(type, keyspace.facts(key)?.type ?? 'none'));
  }
  if (last === undefined || cursors === undefined) return ['0', found];
  return [cursors.keep(last, after === undefined ? 0 : before), found];
}

/** Runs one step of a scan. `last` is the key after which the next step resumes, or undefined at the end. */
function scanStep(
  { view, db }: Keyspace,
  after: Uint8Array | undefined,
  count: number,
): { rows: Uint8Array[]; last: Uint8Array | undefined } {
  if (view.cursors === undefined) return { rows: [...view.keysAfter(db, after)], last: undefined };
  const rows: Uint8Array[] = [];
  for (const row of view.stepsAfter?.(db, after) ?? view.keysAfter(db, after)) {
    // Return fewer keys than requested, possibly none. The client continues with the cursor.
    if (row instanceof PassedKeys) return { rows, last: row.key };
    if (rows.length === count) return { rows, last: rows.at(-1) };
    rows.push(row);
  }
  return { rows, last: undefined };
}

function checkFlushMode(args: readonly Buffer[]): void {
  const isKnown =
    args.length === 1 || (args.length === 2 && (isWord(arg(args, 1), 'sync') || isWord(arg(args, 1), 'async')));
  if (!isKnown) throw SYNTAX_ERROR;
}

function flushdb(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  checkFlushMode(args);
  keyspace.clear(keyspace.db);
  return OK;
}

function flushall(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  checkFlushMode(args);
  for (let db = 0; db < DATABASES; db++) keyspace.clear(db);
  return OK;
}

/** The database is part of the row of a key, so every key moves. The rows of collections stay. */
function swapdb(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const first = int32Arg(args, 1, new RedisError('ERR invalid first DB index'));
  const second = int32Arg(args, 2, new RedisError('ERR invalid second DB index'));
  if (!isDatabase(first) || !isDatabase(second)) throw NO_SUCH_DATABASE;
  if (first === second) return OK;
  const { view } = keyspace;
  if (view.size(first) + view.size(second) > SWAP_KEYS_MAX) throw TOO_MUCH_TO_SWAP;
  const taken = [first, second].map((db) => keyspace.inDatabase(db, () => detachAll(keyspace)));
  [second, first].forEach((db, i) =>
    keyspace.inDatabase(db, () => taken[i]?.forEach((value, key) => keyspace.attach(key, value))),
  );
  return OK;
}

function detachAll(keyspace: Keyspace): Map<Uint8Array, StoredValue> {
  const keys = Array.from(keyspace.view.keysAfter(keyspace.db, undefined), keyOfRow);
  keyspace.prefetch(() => keys);
  const values = new Map<Uint8Array, StoredValue>();
  let bytes = 0;
  for (const key of keys) {
    const value = keyspace.detach(key) as StoredValue;
    bytes += value.bytes.length;
    if (bytes > SWAP_BYTES_MAX) throw TOO_MUCH_TO_SWAP;
    values.set(key, value);
  }
  return values;
}

export const KEYSPACE_COMMANDS: readonly DataCommand[] = [
  { ...keyspaceCommand('keys', 2, READ, keys), runSlowly: keysSlowly },
  keyspaceCommand('scan', -2, READ, scan),
  {
    ...keyspaceCommand('randomkey', 1, READ, ({ view, db }) => keyReply(view.randomKey(db, () => view.random()))),
    runSlowly: randomSlowly,
  },
  keyspaceCommand('dbsize', 1, READ_FAST, ({ view, db }) => view.size(db)),
  keyspaceCommand('flushdb', -1, WRITE, flushdb),
  keyspaceCommand('flushall', -1, WRITE, flushall),
  // SWAPDB reads and then writes. If it were a keyspace command, later commands could overtake it on a cluster.
  keyCommand('swapdb', 3, WRITE_FAST, NO_KEYS, swapdb),
];
