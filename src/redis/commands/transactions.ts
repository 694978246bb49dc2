/** MULTI, EXEC, DISCARD, WATCH and UNWATCH. The execution itself is in session/execute-transaction.ts. */

import { type Stamp, watchName } from '../backend.js';
import type { Client, SessionCommand } from '../client.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import { rowKeyOf } from '../rows/row-keys.js';
import { sessionCommand } from './session-command.js';

function multi({ transaction }: Client): Reply {
  if (transaction.isOpen) return new RedisError('ERR MULTI calls can not be nested');
  transaction.isOpen = true;
  return OK;
}

function exec(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  if (!client.transaction.isOpen) return new RedisError('ERR EXEC without MULTI');
  return client.execute(args);
}

function discard({ transaction }: Client): Reply {
  if (!transaction.isOpen) return new RedisError('ERR DISCARD without MULTI');
  transaction.end();
  return OK;
}

function unwatch({ transaction }: Client): Reply {
  transaction.unwatch();
  return OK;
}

function watch(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  const { transaction, server } = client;
  if (transaction.isOpen) return new RedisError('ERR WATCH inside MULTI is not allowed');
  const keys = args.slice(1).map((arg) => rowKeyOf(client.db, arg));
  const names = keys.map((key) => watchName(key));
  const stamps = keys.map((key) => server.backend.stamp(key, client));
  // A WATCH that fails must watch nothing: a stamp that arrived after its reply would abort a later transaction.
  const keep = (all: readonly Stamp[]): Reply => {
    for (const [i, stamp] of all.entries()) transaction.watch(names[i] as string, stamp);
    return OK;
  };
  if (!stamps.some((stamp) => stamp instanceof Promise)) return keep(stamps as Stamp[]);
  return Promise.all(stamps.map((stamp) => Promise.resolve(stamp))).then(keep);
}

const FLAGS = ['noscript', 'loading', 'stale', 'fast', 'allow_busy'] as const;

export const TRANSACTION_COMMANDS: readonly SessionCommand[] = [
  sessionCommand('multi', 1, FLAGS, multi),
  {
    ...sessionCommand('exec', 1, ['noscript', 'loading', 'stale', 'skip_slowlog'], exec),
    // Later commands may run while the transaction waits for the disk, unless it contains a session command such as
    // SELECT or SUBSCRIBE. Those take effect only when EXEC is answered, as SCRIPT does on other gateways.
    isPassable: ({ transaction }) =>
      !transaction.queued.some(({ entry }) => entry.command.kind === 'session' || entry.name === 'script'),
  },
  sessionCommand('discard', 1, FLAGS, discard),
  { ...sessionCommand('watch', -2, FLAGS, watch), keys: [1, -1, 1] },
  sessionCommand('unwatch', 1, FLAGS, unwatch),
];
